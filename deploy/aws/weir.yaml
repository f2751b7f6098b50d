# The cluster that weir's manual recommends and prices. docs/operate/aws.md says how to start, change and delete it.
# It passes cfn-lint, and `make aws` runs its commands against mocks. It has never been deployed to AWS.
AWSTemplateFormatVersion: "2010-09-09"
Description: A weir cluster in three zones, with three on-demand nodes and spot brokers for the peaks

Parameters:
  Zone1:
    Type: AWS::EC2::AvailabilityZone::Name
    Description: The first of three zones that offer the machine of Size. Do not change them later.
  Zone2:
    Type: AWS::EC2::AvailabilityZone::Name
  Zone3:
    Type: AWS::EC2::AvailabilityZone::Name
  Network:
    Type: String
    Default: "10.90"
    AllowedPattern: ^(10\.(25[0-5]|2[0-4][0-9]|1?[0-9]?[0-9])|172\.(1[6-9]|2[0-9]|3[01])|192\.168)$
    ConstraintDescription: must be the first two numbers of a private address range, such as 10.90
    Description: The first two numbers of the new VPC's addresses. Do not change them later.
  Size:
    Type: String
    Default: large
    AllowedValues: [small, medium, large]
    Description: >-
      The machines and the settings. docs/operate/sizing.md has the load, cost and latency of each size. To change it in
      a running stack, first set Node1Size, Node2Size and Node3Size, one in each update.
  Node1Size:
    Type: String
    Default: same
    AllowedValues: [same, small, medium, large]
    Description: Gives one node the machine of another size. Between large and the others, also use WithoutNode.
  Node2Size: {Type: String, Default: same, AllowedValues: [same, small, medium, large]}
  Node3Size: {Type: String, Default: same, AllowedValues: [same, small, medium, large]}
  InstanceType:
    Type: String
    Default: m6in.large
    Description: The on-demand x86 type of the size large, with at least 8 GiB. Changing it restarts all nodes at once.
  SpotTypes:
    Type: CommaDelimitedList
    Default: m6in.large,m6idn.large,r6in.large,r6idn.large
    Description: For the size large, exactly four different x86 types, each with at least the memory of InstanceType.
  Retention:
    Type: String
    Default: ""
    AllowedPattern: ^(|unlimited|([0-9]+[dhm])+)$
    Description: >-
      How long InitCommand lets topics keep their records, such as 12h, 7d or unlimited. By default a new cluster
      keeps them without a limit, and one that is restored from ExistingBucket keeps its own setting.
  ReleaseUrl:
    Type: String
    Default: ""
    AllowedPattern: ^(https://[A-Za-z0-9._~%+/:-]+)?$
    Description: For UploadCommand, the address of a release's SHA256SUMS file. Its archives must lie beside it.
  ReleaseSha256:
    Type: String
    Default: ""
    AllowedPattern: ^([0-9a-f]{64})?$
    Description: The SHA-256 checksum of that file.
  ExistingBucket:
    Type: String
    Default: ""
    AllowedPattern: ^([a-z0-9][a-z0-9.-]{1,61}[a-z0-9])?$
    Description: A data bucket in this region to use instead of a new one, as for a restore. Do not change it later.
  ExistingVpc:
    Type: String
    Default: ""
    AllowedPattern: ^(vpc-[0-9a-f]+)?$
    Description: A VPC to use instead of a new one, together with the next four parameters. Do not change them later.
  ExistingVpcCidr:
    Type: String
    Default: 0.0.0.0/32 # none
    AllowedPattern: ^[0-9.]+/[0-9]+$
    Description: The addresses from which Kafka clients may connect.
  ExistingSubnets:
    Type: CommaDelimitedList
    Default: subnet-00000000,subnet-00000000,subnet-00000000 # none
    Description: The IDs of three subnets, in Zone1, Zone2 and Zone3. They must reach S3 and AWS's APIs.
  ExistingSubnetCidrs:
    Type: CommaDelimitedList
    Default: ",,"
    Description: The address ranges of those subnets.
  NodeAddresses:
    Type: CommaDelimitedList
    Default: ",,"
    Description: A free address in each of those subnets.
  WithoutNode:
    Type: String
    Default: none
    AllowedValues: [none, "1", "2", "3"]
    Description: Terminates one node. Set it back to none to get a new one with an empty disk.

Rules:
  ThreeZones:
    Assertions:
      - AssertDescription: Zone1, Zone2 and Zone3 must differ
        Assert: !Not
          - !Or
            - !Equals [!Ref Zone1, !Ref Zone2]
            - !Equals [!Ref Zone1, !Ref Zone3]
            - !Equals [!Ref Zone2, !Ref Zone3]
  OwnTypes:
    RuleCondition: !Not [!Equals [!Ref Size, large]]
    Assertions:
      - AssertDescription: InstanceType and SpotTypes apply only to the size large, so leave them at their defaults
        Assert: !And
          - !Equals [!Ref InstanceType, m6in.large]
          - Fn::EachMemberIn: [!Ref SpotTypes, [m6in.large, m6idn.large, r6in.large, r6idn.large]]
  WholeRelease:
    Assertions:
      - AssertDescription: Set both ReleaseUrl and ReleaseSha256, or neither
        Assert: !Or
          - !And [!Equals [!Ref ReleaseUrl, ""], !Equals [!Ref ReleaseSha256, ""]]
          - !And [!Not [!Equals [!Ref ReleaseUrl, ""]], !Not [!Equals [!Ref ReleaseSha256, ""]]]
  WholeNetwork:
    RuleCondition: !Not [!Equals [!Ref ExistingVpc, ""]]
    Assertions:
      - AssertDescription: ExistingVpc needs ExistingVpcCidr, ExistingSubnets, ExistingSubnetCidrs and NodeAddresses
        Assert: !Not
          - !Or
            - !Equals [!Ref ExistingVpcCidr, 0.0.0.0/32]
            - Fn::Contains: [!Ref ExistingSubnets, subnet-00000000]
            - Fn::Contains: [!Ref ExistingSubnetCidrs, ""]
            - Fn::Contains: [!Ref NodeAddresses, ""]
      - AssertDescription: Network applies only to a new VPC
        Assert: !Equals [!Ref Network, "10.90"]
  OwnNetwork:
    RuleCondition: !Equals [!Ref ExistingVpc, ""]
    Assertions:
      - AssertDescription: ExistingVpcCidr, ExistingSubnets, ExistingSubnetCidrs and NodeAddresses need ExistingVpc
        Assert: !And
          - !Equals [!Ref ExistingVpcCidr, 0.0.0.0/32]
          - Fn::EachMemberEquals: [!Ref ExistingSubnets, subnet-00000000]
          - Fn::EachMemberEquals: [!Ref ExistingSubnetCidrs, ""]
          - Fn::EachMemberEquals: [!Ref NodeAddresses, ""]

Mappings:
  # The Arm machines. A test compares them, and the defaults for large, with the table of internal/config/sizes.
  Sizes:
    small: {Machine: t4g.small, SpotTypes: "t4g.small,t4g.medium,c7g.medium,c8g.medium"}
    medium: {Machine: c8gn.medium, SpotTypes: "c8gn.medium,c7gn.medium,c6gn.medium,c6gn.large"}
    # CloudFormation also looks up the branch of a condition that it does not take.
    large: {Machine: m6in.large, SpotTypes: "m6in.large,m6idn.large,r6in.large,r6idn.large"}
  # A node's size, by its own parameter and then by Size.
  NodeSizes:
    same: {small: small, medium: medium, large: large}
    small: {small: small, medium: small, large: small}
    medium: {small: medium, medium: medium, large: medium}
    large: {small: large, medium: large, large: large}

Conditions:
  NewVpc: !Equals [!Ref ExistingVpc, ""]
  NewBucket: !Equals [!Ref ExistingBucket, ""]
  HasRetention: !Not [!Equals [!Ref Retention, ""]]
  HasRelease: !Not [!Equals [!Ref ReleaseUrl, ""]]
  Large: !Equals [!Ref Size, large]
  Node1Large: !Equals [!FindInMap [NodeSizes, !Ref Node1Size, !Ref Size], large]
  Node2Large: !Equals [!FindInMap [NodeSizes, !Ref Node2Size, !Ref Size], large]
  Node3Large: !Equals [!FindInMap [NodeSizes, !Ref Node3Size, !Ref Size], large]
  # The private DNS names of this region have a domain of their own.
  InUsEast1: !Equals [!Ref AWS::Region, us-east-1]
  HasNode1: !Not [!Equals [!Ref WithoutNode, "1"]]
  HasNode2: !Not [!Equals [!Ref WithoutNode, "2"]]
  HasNode3: !Not [!Equals [!Ref WithoutNode, "3"]]

Resources:
  # The network. The instances have public addresses only to call AWS's APIs, which costs less than a NAT gateway.
  Vpc:
    Type: AWS::EC2::VPC
    Condition: NewVpc
    Properties:
      CidrBlock: !Sub ${Network}.0.0/16
      EnableDnsHostnames: true
      EnableDnsSupport: true
      Tags: [{Key: Name, Value: !Ref AWS::StackName}]
  Subnet1:
    Type: AWS::EC2::Subnet
    Condition: NewVpc
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Ref Zone1
      CidrBlock: !Sub ${Network}.0.0/20
      MapPublicIpOnLaunch: true
  Subnet2:
    Type: AWS::EC2::Subnet
    Condition: NewVpc
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Ref Zone2
      CidrBlock: !Sub ${Network}.16.0/20
      MapPublicIpOnLaunch: true
  Subnet3:
    Type: AWS::EC2::Subnet
    Condition: NewVpc
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Ref Zone3
      CidrBlock: !Sub ${Network}.32.0/20
      MapPublicIpOnLaunch: true
  Gateway:
    Type: AWS::EC2::InternetGateway
    Condition: NewVpc
  GatewayAttachment:
    Type: AWS::EC2::VPCGatewayAttachment
    Condition: NewVpc
    Properties: {VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway}
  Routes:
    Type: AWS::EC2::RouteTable
    Condition: NewVpc
    Properties: {VpcId: !Ref Vpc}
  InternetRoute:
    Type: AWS::EC2::Route
    Condition: NewVpc
    DependsOn: GatewayAttachment
    Properties: {RouteTableId: !Ref Routes, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref Gateway}
  Subnet1Routes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Condition: NewVpc
    Properties: {SubnetId: !Ref Subnet1, RouteTableId: !Ref Routes}
  Subnet2Routes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Condition: NewVpc
    Properties: {SubnetId: !Ref Subnet2, RouteTableId: !Ref Routes}
  Subnet3Routes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Condition: NewVpc
    Properties: {SubnetId: !Ref Subnet3, RouteTableId: !Ref Routes}
  S3Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Condition: NewVpc
    Properties:
      VpcId: !Ref Vpc
      VpcEndpointType: Gateway
      ServiceName: !Sub com.amazonaws.${AWS::Region}.s3
      RouteTableIds: [!Ref Routes]

  AdminSecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: Machines that administer or monitor weir
      VpcId: !If [NewVpc, !Ref Vpc, !Ref ExistingVpc]
  NodeSecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: The nodes and brokers of weir
      VpcId: !If [NewVpc, !Ref Vpc, !Ref ExistingVpc]
      SecurityGroupIngress:
        - Description: Kafka
          IpProtocol: tcp
          FromPort: 9092
          ToPort: 9092
          CidrIp: !If [NewVpc, !GetAtt Vpc.CidrBlock, !Ref ExistingVpcCidr]
        - Description: Zone routing
          IpProtocol: tcp
          FromPort: 9700
          ToPort: 9955
          CidrIp: !If [NewVpc, !GetAtt Vpc.CidrBlock, !Ref ExistingVpcCidr]
        - Description: Cluster commands
          IpProtocol: tcp
          FromPort: 9192
          ToPort: 9192
          SourceSecurityGroupId: !Ref AdminSecurityGroup
        - Description: Console and metrics
          IpProtocol: tcp
          FromPort: 9644
          ToPort: 9644
          SourceSecurityGroupId: !Ref AdminSecurityGroup
  BetweenNodes:
    Type: AWS::EC2::SecurityGroupIngress
    Properties: {GroupId: !Ref NodeSecurityGroup, SourceSecurityGroupId: !Ref NodeSecurityGroup, IpProtocol: "-1"}

  # The records. SSE-S3 is free, while SSE-KMS can add a fee to each request. Versioning would keep every WAL object.
  DataBucket:
    Type: AWS::S3::Bucket
    Condition: NewBucket
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      BucketEncryption:
        ServerSideEncryptionConfiguration: [{ServerSideEncryptionByDefault: {SSEAlgorithm: AES256}}]
      PublicAccessBlockConfiguration:
        {BlockPublicAcls: true, BlockPublicPolicy: true, IgnorePublicAcls: true, RestrictPublicBuckets: true}
  # The binaries, the start script and the directories of weir init. Whoever can read it controls the cluster.
  SetupBucket:
    Type: AWS::S3::Bucket
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      BucketEncryption:
        ServerSideEncryptionConfiguration: [{ServerSideEncryptionByDefault: {SSEAlgorithm: AES256}}]
      PublicAccessBlockConfiguration:
        {BlockPublicAcls: true, BlockPublicPolicy: true, IgnorePublicAcls: true, RestrictPublicBuckets: true}

  # The rights. The actions for weir itself are those of docs/examples/iam-policy.json that this cluster uses.
  EveryNodePolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [s3:ListBucket, s3:GetBucketLocation]
            Resource: !Sub
              - arn:${AWS::Partition}:s3:::${Bucket}
              - Bucket: !If [NewBucket, !Ref DataBucket, !Ref ExistingBucket]
          - Effect: Allow
            Action: [s3:GetObject, s3:PutObject, s3:DeleteObject]
            Resource: !Sub
              - arn:${AWS::Partition}:s3:::${Bucket}/*
              - Bucket: !If [NewBucket, !Ref DataBucket, !Ref ExistingBucket]
          - Effect: Allow
            Action: [ec2:DescribeInstanceTypes]
            Resource: "*"
          - Effect: Allow
            Action: [s3:ListBucket]
            Resource: !GetAtt SetupBucket.Arn
          - Effect: Allow
            Action: [s3:GetObject]
            Resource: !Sub ${SetupBucket.Arn}/weir* # the binaries
          - Effect: Allow
            Action: [s3:GetObject]
            Resource: !Sub ${SetupBucket.Arn}/start-weir
          - Sid: SessionManager # a shell without an open port
            Effect: Allow
            Action:
              - ssm:UpdateInstanceInformation
              - ssmmessages:CreateControlChannel
              - ssmmessages:CreateDataChannel
              - ssmmessages:OpenControlChannel
              - ssmmessages:OpenDataChannel
            Resource: "*"
  NodeRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: {Service: ec2.amazonaws.com}, Action: sts:AssumeRole}]
      ManagedPolicyArns: [!Ref EveryNodePolicy]
      Policies:
        - PolicyName: controller
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: [s3:GetObject]
                Resource: !Sub ${SetupBucket.Arn}/node-*
              - Effect: Allow
                Action: [autoscaling:DescribeAutoScalingGroups, autoscaling:DescribeScalingActivities]
                Resource: "*"
              # No stack has a dot in its name, so this matches the groups of no other stack.
              - Effect: Allow
                Action:
                  - autoscaling:SetDesiredCapacity
                  - autoscaling:SetInstanceProtection
                  - autoscaling:TerminateInstanceInAutoScalingGroup
                Resource: !Sub "arn:${AWS::Partition}:autoscaling:${AWS::Region}:${AWS::AccountId}:\
                  autoScalingGroup:*:autoScalingGroupName/${AWS::StackName}.*"
  FleetRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: {Service: ec2.amazonaws.com}, Action: sts:AssumeRole}]
      ManagedPolicyArns: [!Ref EveryNodePolicy]
      Policies:
        - PolicyName: fleet
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Effect: Allow
                Action: [s3:GetObject]
                Resource: !Sub ${SetupBucket.Arn}/fleet/*
  NodeProfile:
    Type: AWS::IAM::InstanceProfile
    Properties: {Roles: [!Ref NodeRole]}
  FleetProfile:
    Type: AWS::IAM::InstanceProfile
    Properties: {Roles: [!Ref FleetRole]}

  # How an instance starts. The nodes keep version 1, because CloudFormation would apply another by replacing all three
  # controllers. So whatever may change is in the start script of the setup bucket, and EC2 looks up the image at each
  # launch.
  Launch:
    Type: AWS::EC2::LaunchTemplate
    # The instances are then also deleted first, so they can reach the bucket while they stop. DependsOn cannot name a
    # resource that may not exist, but a reference has the same effect.
    DependsOn: BetweenNodes
    Metadata:
      Needs: !If
        - NewVpc
        - [!Ref InternetRoute, !Ref Subnet1Routes, !Ref Subnet2Routes, !Ref Subnet3Routes, !Ref S3Endpoint]
        - []
    Properties:
      LaunchTemplateData:
        ImageId: resolve:ssm:/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-x86_64
        IamInstanceProfile: {Name: !Ref FleetProfile}
        SecurityGroupIds: [!Ref NodeSecurityGroup]
        MetadataOptions: {HttpTokens: required, HttpPutResponseHopLimit: 1}
        BlockDeviceMappings: [{DeviceName: /dev/xvda, Ebs: {VolumeType: gp3, Encrypted: true}}]
        UserData:
          Fn::Base64: !Sub
            - |
              #!/bin/bash
              set -euo pipefail
              useradd --system --home-dir /var/lib/weir weir

              cat >/usr/local/bin/start-weir <<'END'
              #!/bin/bash
              # This fails until the start script is uploaded, and systemd repeats it.
              set -euo pipefail
              export SETUP_BUCKET=${SetupBucket} REGION=${AWS::Region} FLEET_DOMAIN=${Domain}
              export NODE_1=${Address1} NODE_2=${Address2} NODE_3=${Address3}
              cd /var/lib/weir
              aws s3 cp "s3://$SETUP_BUCKET/start-weir" start-weir --region "$REGION" --only-show-errors
              exec /bin/bash start-weir "$@"
              END
              chmod 755 /usr/local/bin/start-weir

              cat >/etc/systemd/system/weir.service <<'END'
              [Unit]
              Description=weir
              Wants=network-online.target
              After=network-online.target
              StartLimitIntervalSec=0

              [Service]
              User=weir
              UMask=0077
              StateDirectory=weir
              StateDirectoryMode=0700
              WorkingDirectory=/var/lib/weir
              ExecStart=/usr/local/bin/start-weir
              Restart=on-failure
              RestartSec=5
              TimeoutStopSec=120

              [Install]
              WantedBy=multi-user.target
              END
              systemctl enable --now --no-block weir
            - Domain: !If [InUsEast1, ec2.internal, !Sub "${AWS::Region}.compute.internal"]
              Address1: !If [NewVpc, !Sub "${Network}.0.10", !Select [0, !Ref NodeAddresses]]
              Address2: !If [NewVpc, !Sub "${Network}.16.10", !Select [1, !Ref NodeAddresses]]
              Address3: !If [NewVpc, !Sub "${Network}.32.10", !Select [2, !Ref NodeAddresses]]
  # The same for Arm.
  LaunchArm:
    Type: AWS::EC2::LaunchTemplate
    DependsOn: BetweenNodes
    Metadata:
      Needs: !If
        - NewVpc
        - [!Ref InternetRoute, !Ref Subnet1Routes, !Ref Subnet2Routes, !Ref Subnet3Routes, !Ref S3Endpoint]
        - []
    Properties:
      LaunchTemplateData:
        ImageId: resolve:ssm:/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-arm64
        IamInstanceProfile: {Name: !Ref FleetProfile}
        SecurityGroupIds: [!Ref NodeSecurityGroup]
        MetadataOptions: {HttpTokens: required, HttpPutResponseHopLimit: 1}
        BlockDeviceMappings: [{DeviceName: /dev/xvda, Ebs: {VolumeType: gp3, Encrypted: true}}]
        UserData:
          Fn::Base64: !Sub
            - |
              #!/bin/bash
              set -euo pipefail
              useradd --system --home-dir /var/lib/weir weir

              cat >/usr/local/bin/start-weir <<'END'
              #!/bin/bash
              # This fails until the start script is uploaded, and systemd repeats it.
              set -euo pipefail
              export SETUP_BUCKET=${SetupBucket} REGION=${AWS::Region} FLEET_DOMAIN=${Domain}
              export NODE_1=${Address1} NODE_2=${Address2} NODE_3=${Address3}
              cd /var/lib/weir
              aws s3 cp "s3://$SETUP_BUCKET/start-weir" start-weir --region "$REGION" --only-show-errors
              exec /bin/bash start-weir "$@"
              END
              chmod 755 /usr/local/bin/start-weir

              cat >/etc/systemd/system/weir.service <<'END'
              [Unit]
              Description=weir
              Wants=network-online.target
              After=network-online.target
              StartLimitIntervalSec=0

              [Service]
              User=weir
              UMask=0077
              StateDirectory=weir
              StateDirectoryMode=0700
              WorkingDirectory=/var/lib/weir
              ExecStart=/usr/local/bin/start-weir
              Restart=on-failure
              RestartSec=5
              TimeoutStopSec=120

              [Install]
              WantedBy=multi-user.target
              END
              systemctl enable --now --no-block weir
            - Domain: !If [InUsEast1, ec2.internal, !Sub "${AWS::Region}.compute.internal"]
              Address1: !If [NewVpc, !Sub "${Network}.0.10", !Select [0, !Ref NodeAddresses]]
              Address2: !If [NewVpc, !Sub "${Network}.16.10", !Select [1, !Ref NodeAddresses]]
              Address3: !If [NewVpc, !Sub "${Network}.32.10", !Select [2, !Ref NodeAddresses]]

  # The three nodes that are both controllers and brokers. Their fixed addresses let the others find them, and make an
  # update fail that would replace a running one. The metadata is on their root volumes, which outlive them.
  Node1:
    Type: AWS::EC2::Instance
    Condition: HasNode1
    Properties:
      SubnetId: !If [NewVpc, !Ref Subnet1, !Select [0, !Ref ExistingSubnets]]
      PrivateIpAddress: !If [NewVpc, !Sub "${Network}.0.10", !Select [0, !Ref NodeAddresses]]
      InstanceType: !If
        - Node1Large
        - !Ref InstanceType
        - !FindInMap [Sizes, !FindInMap [NodeSizes, !Ref Node1Size, !Ref Size], Machine]
      IamInstanceProfile: !Ref NodeProfile
      SecurityGroupIds: [!Ref NodeSecurityGroup]
      LaunchTemplate: {LaunchTemplateId: !If [Node1Large, !Ref Launch, !Ref LaunchArm], Version: "1"}
      BlockDeviceMappings:
        - {DeviceName: /dev/xvda, Ebs: {VolumeType: gp3, Encrypted: true, DeleteOnTermination: false}}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}.node-1"}]
      PropagateTagsToVolumeOnCreation: true
  Node2:
    Type: AWS::EC2::Instance
    Condition: HasNode2
    Properties:
      SubnetId: !If [NewVpc, !Ref Subnet2, !Select [1, !Ref ExistingSubnets]]
      PrivateIpAddress: !If [NewVpc, !Sub "${Network}.16.10", !Select [1, !Ref NodeAddresses]]
      InstanceType: !If
        - Node2Large
        - !Ref InstanceType
        - !FindInMap [Sizes, !FindInMap [NodeSizes, !Ref Node2Size, !Ref Size], Machine]
      IamInstanceProfile: !Ref NodeProfile
      SecurityGroupIds: [!Ref NodeSecurityGroup]
      LaunchTemplate: {LaunchTemplateId: !If [Node2Large, !Ref Launch, !Ref LaunchArm], Version: "1"}
      BlockDeviceMappings:
        - {DeviceName: /dev/xvda, Ebs: {VolumeType: gp3, Encrypted: true, DeleteOnTermination: false}}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}.node-2"}]
      PropagateTagsToVolumeOnCreation: true
  Node3:
    Type: AWS::EC2::Instance
    Condition: HasNode3
    Properties:
      SubnetId: !If [NewVpc, !Ref Subnet3, !Select [2, !Ref ExistingSubnets]]
      PrivateIpAddress: !If [NewVpc, !Sub "${Network}.32.10", !Select [2, !Ref NodeAddresses]]
      InstanceType: !If
        - Node3Large
        - !Ref InstanceType
        - !FindInMap [Sizes, !FindInMap [NodeSizes, !Ref Node3Size, !Ref Size], Machine]
      IamInstanceProfile: !Ref NodeProfile
      SecurityGroupIds: [!Ref NodeSecurityGroup]
      LaunchTemplate: {LaunchTemplateId: !If [Node3Large, !Ref Launch, !Ref LaunchArm], Version: "1"}
      BlockDeviceMappings:
        - {DeviceName: /dev/xvda, Ebs: {VolumeType: gp3, Encrypted: true, DeleteOnTermination: false}}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}.node-3"}]
      PropagateTagsToVolumeOnCreation: true

  # The brokers for the peaks. weir sets the groups' sizes, up to its --scale, and chooses which instance to terminate.
  Spot1:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.spot-1
      VPCZoneIdentifier: [!If [NewVpc, !Ref Subnet1, !Select [0, !Ref ExistingSubnets]]]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        InstancesDistribution:
          {OnDemandPercentageAboveBaseCapacity: 0, SpotAllocationStrategy: price-capacity-optimized}
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: !If [Large, !Ref Launch, !Ref LaunchArm]
            Version: !If [Large, !GetAtt Launch.LatestVersionNumber, !GetAtt LaunchArm.LatestVersionNumber]
          Overrides:
            - InstanceType:
                !Select [0, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [1, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [2, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [3, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
  Spot2:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.spot-2
      VPCZoneIdentifier: [!If [NewVpc, !Ref Subnet2, !Select [1, !Ref ExistingSubnets]]]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        InstancesDistribution:
          {OnDemandPercentageAboveBaseCapacity: 0, SpotAllocationStrategy: price-capacity-optimized}
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: !If [Large, !Ref Launch, !Ref LaunchArm]
            Version: !If [Large, !GetAtt Launch.LatestVersionNumber, !GetAtt LaunchArm.LatestVersionNumber]
          Overrides:
            - InstanceType:
                !Select [0, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [1, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [2, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [3, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
  Spot3:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.spot-3
      VPCZoneIdentifier: [!If [NewVpc, !Ref Subnet3, !Select [2, !Ref ExistingSubnets]]]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        InstancesDistribution:
          {OnDemandPercentageAboveBaseCapacity: 0, SpotAllocationStrategy: price-capacity-optimized}
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: !If [Large, !Ref Launch, !Ref LaunchArm]
            Version: !If [Large, !GetAtt Launch.LatestVersionNumber, !GetAtt LaunchArm.LatestVersionNumber]
          Overrides:
            - InstanceType:
                !Select [0, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [1, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [2, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
            - InstanceType:
                !Select [3, !If [Large, !Ref SpotTypes, !Split [",", !FindInMap [Sizes, !Ref Size, SpotTypes]]]]
  # These stay empty unless AWS has no spot capacity.
  OnDemand1:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.on-demand-1
      VPCZoneIdentifier: [!If [NewVpc, !Ref Subnet1, !Select [0, !Ref ExistingSubnets]]]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: !If [Large, !Ref Launch, !Ref LaunchArm]
            Version: !If [Large, !GetAtt Launch.LatestVersionNumber, !GetAtt LaunchArm.LatestVersionNumber]
          Overrides: [{InstanceType: !If [Large, !Ref InstanceType, !FindInMap [Sizes, !Ref Size, Machine]]}]
  OnDemand2:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.on-demand-2
      VPCZoneIdentifier: [!If [NewVpc, !Ref Subnet2, !Select [1, !Ref ExistingSubnets]]]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: !If [Large, !Ref Launch, !Ref LaunchArm]
            Version: !If [Large, !GetAtt Launch.LatestVersionNumber, !GetAtt LaunchArm.LatestVersionNumber]
          Overrides: [{InstanceType: !If [Large, !Ref InstanceType, !FindInMap [Sizes, !Ref Size, Machine]]}]
  OnDemand3:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.on-demand-3
      VPCZoneIdentifier: [!If [NewVpc, !Ref Subnet3, !Select [2, !Ref ExistingSubnets]]]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        LaunchTemplate:
          LaunchTemplateSpecification:
            LaunchTemplateId: !If [Large, !Ref Launch, !Ref LaunchArm]
            Version: !If [Large, !GetAtt Launch.LatestVersionNumber, !GetAtt LaunchArm.LatestVersionNumber]
          Overrides: [{InstanceType: !If [Large, !Ref InstanceType, !FindInMap [Sizes, !Ref Size, Machine]]}]

Outputs:
  # weir init would copy the path in AWS_CA_BUNDLE to the instances, which do not have that file.
  InitCommand:
    Description: Writes the certificates, secrets and configuration of this cluster
    Value: !Sub
      - "AWS_CA_BUNDLE= weir init ${Zone1}=${Address1} ${Zone2}=${Address2} ${Zone3}=${Address3} \
        --size ${Size}${RetentionFlag} \
        --objstore-config 's3://${Bucket}?region=${AWS::Region}' --zone-routing \
        --zone-subnets ${Zone1}=${Cidr1},${Zone2}=${Cidr2},${Zone3}=${Cidr3} \
        --scale 0..30 --fleet-domain ${Domain} \
        --aws-spot-group ${Zone1}=${Spot1},${Zone2}=${Spot2},${Zone3}=${Spot3} \
        --aws-on-demand-group ${Zone1}=${OnDemand1},${Zone2}=${OnDemand2},${Zone3}=${OnDemand3}"
      - Domain: !If [InUsEast1, ec2.internal, !Sub "${AWS::Region}.compute.internal"]
        Bucket: !If [NewBucket, !Ref DataBucket, !Ref ExistingBucket]
        RetentionFlag: !If [HasRetention, !Sub " --retention ${Retention}", ""]
        Address1: !If [NewVpc, !Sub "${Network}.0.10", !Select [0, !Ref NodeAddresses]]
        Address2: !If [NewVpc, !Sub "${Network}.16.10", !Select [1, !Ref NodeAddresses]]
        Address3: !If [NewVpc, !Sub "${Network}.32.10", !Select [2, !Ref NodeAddresses]]
        Cidr1: !If [NewVpc, !GetAtt Subnet1.CidrBlock, !Select [0, !Ref ExistingSubnetCidrs]]
        Cidr2: !If [NewVpc, !GetAtt Subnet2.CidrBlock, !Select [1, !Ref ExistingSubnetCidrs]]
        Cidr3: !If [NewVpc, !GetAtt Subnet3.CidrBlock, !Select [2, !Ref ExistingSubnetCidrs]]
  UploadCommand:
    Condition: HasRelease
    Description: Verifies the release, and puts its binaries and its start script into the setup bucket
    Value: !Sub deploy/aws/upload-release ${ReleaseUrl} ${ReleaseSha256} ${SetupBucket}
  SetupBucket:
    Description: Upload the nodes' directories here
    Value: !Ref SetupBucket
  DataBucket:
    Description: Holds the records
    Value: !If [NewBucket, !Ref DataBucket, !Ref ExistingBucket]
  Subnets:
    Description: Run clients here
    Value: !If [NewVpc, !Sub "${Subnet1},${Subnet2},${Subnet3}", !Join [",", !Ref ExistingSubnets]]
  AdminSecurityGroup:
    Description: Add it to machines that run weir cluster, open the console or collect metrics
    Value: !Ref AdminSecurityGroup
  NodeSecurityGroup:
    Description: Add rules to it for clients of other networks or protocols
    Value: !Ref NodeSecurityGroup
