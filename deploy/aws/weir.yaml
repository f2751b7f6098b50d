# The cluster that weir's manual recommends and prices. docs/operate/aws.md says how to start, change and delete it.
# It passes cfn-lint, and `make aws` runs its commands against mocks. It has never been deployed to AWS.
AWSTemplateFormatVersion: "2010-09-09"
Description: A weir cluster in three zones, with three on-demand nodes and spot brokers for the peaks

Parameters:
  Zone1:
    Type: AWS::EC2::AvailabilityZone::Name
    Description: The first of three zones that offer InstanceType. Do not change them later.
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
  InstanceType:
    Type: String
    Default: m6in.large
    Description: The x86 type of the on-demand instances. Changing it restarts all three nodes at once.
  SpotTypes:
    Type: CommaDelimitedList
    Default: m6in.large,m6idn.large,r6in.large,r6idn.large
    Description: Exactly four different x86 types that the region offers, each with at least the memory of InstanceType.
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

Conditions:
  # The private DNS names of this region have a domain of their own.
  InUsEast1: !Equals [!Ref AWS::Region, us-east-1]
  HasNode1: !Not [!Equals [!Ref WithoutNode, "1"]]
  HasNode2: !Not [!Equals [!Ref WithoutNode, "2"]]
  HasNode3: !Not [!Equals [!Ref WithoutNode, "3"]]

Resources:
  # The network. The instances have public addresses only to call AWS's APIs, which costs less than a NAT gateway.
  Vpc:
    Type: AWS::EC2::VPC
    Properties:
      CidrBlock: !Sub ${Network}.0.0/16
      EnableDnsHostnames: true
      EnableDnsSupport: true
      Tags: [{Key: Name, Value: !Ref AWS::StackName}]
  Subnet1:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Ref Zone1
      CidrBlock: !Sub ${Network}.0.0/20
      MapPublicIpOnLaunch: true
  Subnet2:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Ref Zone2
      CidrBlock: !Sub ${Network}.16.0/20
      MapPublicIpOnLaunch: true
  Subnet3:
    Type: AWS::EC2::Subnet
    Properties:
      VpcId: !Ref Vpc
      AvailabilityZone: !Ref Zone3
      CidrBlock: !Sub ${Network}.32.0/20
      MapPublicIpOnLaunch: true
  Gateway:
    Type: AWS::EC2::InternetGateway
  GatewayAttachment:
    Type: AWS::EC2::VPCGatewayAttachment
    Properties: {VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway}
  Routes:
    Type: AWS::EC2::RouteTable
    Properties: {VpcId: !Ref Vpc}
  InternetRoute:
    Type: AWS::EC2::Route
    DependsOn: GatewayAttachment
    Properties: {RouteTableId: !Ref Routes, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref Gateway}
  Subnet1Routes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Subnet1, RouteTableId: !Ref Routes}
  Subnet2Routes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Subnet2, RouteTableId: !Ref Routes}
  Subnet3Routes:
    Type: AWS::EC2::SubnetRouteTableAssociation
    Properties: {SubnetId: !Ref Subnet3, RouteTableId: !Ref Routes}
  S3Endpoint:
    Type: AWS::EC2::VPCEndpoint
    Properties:
      VpcId: !Ref Vpc
      VpcEndpointType: Gateway
      ServiceName: !Sub com.amazonaws.${AWS::Region}.s3
      RouteTableIds: [!Ref Routes]

  AdminSecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: Machines that administer or monitor weir
      VpcId: !Ref Vpc
  NodeSecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: The nodes and brokers of weir
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {Description: Kafka, IpProtocol: tcp, FromPort: 9092, ToPort: 9092, CidrIp: !GetAtt Vpc.CidrBlock}
        - {Description: Zone routing, IpProtocol: tcp, FromPort: 9700, ToPort: 9955, CidrIp: !GetAtt Vpc.CidrBlock}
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
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      BucketEncryption:
        ServerSideEncryptionConfiguration: [{ServerSideEncryptionByDefault: {SSEAlgorithm: AES256}}]
      PublicAccessBlockConfiguration:
        {BlockPublicAcls: true, BlockPublicPolicy: true, IgnorePublicAcls: true, RestrictPublicBuckets: true}
  # The binary, and the directories that weir init writes for the nodes. Whoever can read it controls the cluster.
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
            Resource: !GetAtt DataBucket.Arn
          - Effect: Allow
            Action: [s3:GetObject, s3:PutObject, s3:DeleteObject]
            Resource: !Sub ${DataBucket.Arn}/*
          - Effect: Allow
            Action: [ec2:DescribeInstanceTypes]
            Resource: "*"
          - Effect: Allow
            Action: [s3:ListBucket]
            Resource: !GetAtt SetupBucket.Arn
          - Effect: Allow
            Action: [s3:GetObject]
            Resource: !Sub ${SetupBucket.Arn}/weir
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

  # How every instance starts. It holds no setting that is meant to change, because CloudFormation would apply a change
  # by replacing all three controllers. That is also why EC2 looks up the image at each launch, and not the stack.
  Launch:
    Type: AWS::EC2::LaunchTemplate
    # The instances are then also deleted first, so they can reach the bucket while they stop.
    DependsOn: [InternetRoute, Subnet1Routes, Subnet2Routes, Subnet3Routes, S3Endpoint, BetweenNodes]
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
              # Fetches this instance's files and runs weir. It fails until they are uploaded, and systemd repeats it.
              set -euo pipefail
              ip=$(hostname -I | cut -d' ' -f1)
              case $ip in
              ${Network}.0.10) files=node-1 ;;
              ${Network}.16.10) files=node-2 ;;
              ${Network}.32.10) files=node-3 ;;
              *)
                files=fleet
                name=ip-$(echo "$ip" | tr . -).${Domain}
                set -- --listen "$ip:9092" --advertise "$name:9092" --cluster-listen "$ip:9192" --http "$ip:9644"
                ;;
              esac
              aws s3 cp "s3://${SetupBucket}/weir" weir --region ${AWS::Region} --only-show-errors
              aws s3 cp "s3://${SetupBucket}/$files/" . --recursive --region ${AWS::Region} --only-show-errors
              chmod +x weir
              exec ./weir server --config weir.yaml "$@"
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

  # The three nodes that are both controllers and brokers. Their fixed addresses let the others find them, and make an
  # update fail that would replace a running one. The metadata is on their root volumes, which outlive them.
  Node1:
    Type: AWS::EC2::Instance
    Condition: HasNode1
    Properties:
      SubnetId: !Ref Subnet1
      PrivateIpAddress: !Sub ${Network}.0.10
      InstanceType: !Ref InstanceType
      IamInstanceProfile: !Ref NodeProfile
      SecurityGroupIds: [!Ref NodeSecurityGroup]
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
      BlockDeviceMappings:
        - {DeviceName: /dev/xvda, Ebs: {VolumeType: gp3, Encrypted: true, DeleteOnTermination: false}}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}.node-1"}]
      PropagateTagsToVolumeOnCreation: true
  Node2:
    Type: AWS::EC2::Instance
    Condition: HasNode2
    Properties:
      SubnetId: !Ref Subnet2
      PrivateIpAddress: !Sub ${Network}.16.10
      InstanceType: !Ref InstanceType
      IamInstanceProfile: !Ref NodeProfile
      SecurityGroupIds: [!Ref NodeSecurityGroup]
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
      BlockDeviceMappings:
        - {DeviceName: /dev/xvda, Ebs: {VolumeType: gp3, Encrypted: true, DeleteOnTermination: false}}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}.node-2"}]
      PropagateTagsToVolumeOnCreation: true
  Node3:
    Type: AWS::EC2::Instance
    Condition: HasNode3
    Properties:
      SubnetId: !Ref Subnet3
      PrivateIpAddress: !Sub ${Network}.32.10
      InstanceType: !Ref InstanceType
      IamInstanceProfile: !Ref NodeProfile
      SecurityGroupIds: [!Ref NodeSecurityGroup]
      LaunchTemplate: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
      BlockDeviceMappings:
        - {DeviceName: /dev/xvda, Ebs: {VolumeType: gp3, Encrypted: true, DeleteOnTermination: false}}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}.node-3"}]
      PropagateTagsToVolumeOnCreation: true

  # The brokers for the peaks. weir sets the groups' sizes, up to its --scale, and chooses which instance to terminate.
  Spot1:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.spot-1
      VPCZoneIdentifier: [!Ref Subnet1]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        InstancesDistribution:
          {OnDemandPercentageAboveBaseCapacity: 0, SpotAllocationStrategy: price-capacity-optimized}
        LaunchTemplate:
          LaunchTemplateSpecification: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
          Overrides:
            - InstanceType: !Select [0, !Ref SpotTypes]
            - InstanceType: !Select [1, !Ref SpotTypes]
            - InstanceType: !Select [2, !Ref SpotTypes]
            - InstanceType: !Select [3, !Ref SpotTypes]
  Spot2:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.spot-2
      VPCZoneIdentifier: [!Ref Subnet2]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        InstancesDistribution:
          {OnDemandPercentageAboveBaseCapacity: 0, SpotAllocationStrategy: price-capacity-optimized}
        LaunchTemplate:
          LaunchTemplateSpecification: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
          Overrides:
            - InstanceType: !Select [0, !Ref SpotTypes]
            - InstanceType: !Select [1, !Ref SpotTypes]
            - InstanceType: !Select [2, !Ref SpotTypes]
            - InstanceType: !Select [3, !Ref SpotTypes]
  Spot3:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.spot-3
      VPCZoneIdentifier: [!Ref Subnet3]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        InstancesDistribution:
          {OnDemandPercentageAboveBaseCapacity: 0, SpotAllocationStrategy: price-capacity-optimized}
        LaunchTemplate:
          LaunchTemplateSpecification: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
          Overrides:
            - InstanceType: !Select [0, !Ref SpotTypes]
            - InstanceType: !Select [1, !Ref SpotTypes]
            - InstanceType: !Select [2, !Ref SpotTypes]
            - InstanceType: !Select [3, !Ref SpotTypes]
  # These stay empty unless AWS has no spot capacity.
  OnDemand1:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.on-demand-1
      VPCZoneIdentifier: [!Ref Subnet1]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        LaunchTemplate:
          LaunchTemplateSpecification: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
          Overrides: [{InstanceType: !Ref InstanceType}]
  OnDemand2:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.on-demand-2
      VPCZoneIdentifier: [!Ref Subnet2]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        LaunchTemplate:
          LaunchTemplateSpecification: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
          Overrides: [{InstanceType: !Ref InstanceType}]
  OnDemand3:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}.on-demand-3
      VPCZoneIdentifier: [!Ref Subnet3]
      MinSize: "0"
      MaxSize: "80"
      NewInstancesProtectedFromScaleIn: true
      MixedInstancesPolicy:
        LaunchTemplate:
          LaunchTemplateSpecification: {LaunchTemplateId: !Ref Launch, Version: !GetAtt Launch.LatestVersionNumber}
          Overrides: [{InstanceType: !Ref InstanceType}]

Outputs:
  # weir init would copy the path in AWS_CA_BUNDLE to the instances, which do not have that file.
  InitCommand:
    Description: Writes the certificates, secrets and configuration of this cluster
    Value: !Sub
      - "AWS_CA_BUNDLE= weir init ${Zone1}=${Network}.0.10 ${Zone2}=${Network}.16.10 ${Zone3}=${Network}.32.10 \
        --objstore-config 's3://${DataBucket}?region=${AWS::Region}' --zone-routing \
        --zone-subnets ${Zone1}=${Subnet1.CidrBlock},${Zone2}=${Subnet2.CidrBlock},${Zone3}=${Subnet3.CidrBlock} \
        --scale 0..30 --fleet-domain ${Domain} \
        --aws-spot-group ${Zone1}=${Spot1},${Zone2}=${Spot2},${Zone3}=${Spot3} \
        --aws-on-demand-group ${Zone1}=${OnDemand1},${Zone2}=${OnDemand2},${Zone3}=${OnDemand3}"
      - Domain: !If [InUsEast1, ec2.internal, !Sub "${AWS::Region}.compute.internal"]
  SetupBucket:
    Description: Upload the binary and the nodes' directories here
    Value: !Ref SetupBucket
  DataBucket:
    Description: Holds the records
    Value: !Ref DataBucket
  Subnets:
    Description: Run clients here
    Value: !Sub ${Subnet1},${Subnet2},${Subnet3}
  AdminSecurityGroup:
    Description: Add it to machines that run weir cluster, open the console or collect metrics
    Value: !Ref AdminSecurityGroup
  NodeSecurityGroup:
    Description: Add rules to it for clients of other networks or protocols
    Value: !Ref NodeSecurityGroup
