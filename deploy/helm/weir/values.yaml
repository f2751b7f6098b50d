image:
  # Required: where you pushed the image built from the Dockerfile.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

objectStore:
  # Required: a Secret whose key objstore.yaml is the --objstore-config file. Give each release its own bucket or prefix.
  secret: ""
  # A Secret of environment variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""

# A separate store for the WAL, such as a low-latency bucket. Read docs/operate/wal-store.md before changing it.
walStore:
  # A Secret whose key objstore.yaml is the --wal-objstore-config file. Default: the WAL is in objectStore.
  secret: ""
  # While the WAL moves out of a store: the Secret that named it, for --previous-wal-objstore-config.
  previousSecret: ""

# Fast single-zone stores, such as S3 Express, for the WAL's small objects; see docs/operate/zonal-stores.md.
zonalStores:
  # Changing enabled or secret restarts the pods. Running pods follow the other values, and the Secret's content, once
  # the kubelet has updated their files. To stop using the stores, empty the list and leave this on.
  enabled: false
  # None, two or three entries, each in its own zone. Spell a zone as the nodes' topology.kubernetes.io/zone label does.
  #   - {zone: us-west-2a, url: "s3://weir--usw2-az1--x-s3/wal"}
  #   - {zone: us-west-2b, secretKey: b.yaml}
  stores: []
  # A Secret with a store's configuration file under each secretKey. A url uses objectStore.credentialsSecret.
  secret: ""
  # Any of maxObjectSize (such as 448KiB), commitCost and mibCost. Set both costs to 0 for stores without fees.
  limits: {}

# The PUTs a second that each broker may make for its WAL; 10 by default. Set none if the store has no request fees, as
# with self-hosted S3: a busy broker then acknowledges up to 100 ms sooner. The files in ../sizes set it too.
walBudget: ""

# Starts every pod with --adopt-store, which replaces a lost marker in objectStore or walStore. Set it only when a
# refused start advises that flag, and unset it once the pods are ready: it gives up the records that a store lacks.
adoptStore: false

controller:
  # 1, 3 or 5. Read docs/operate/kubernetes.md before lowering it.
  replicas: 3
  # Makes the controllers brokers too, with broker.settings and broker.drainSeconds. Raise memory and cpu below to a
  # broker's. ../three-zones.yaml has the values of the recommended cluster, which sets this.
  broker: false
  # Allows an upgrade while a controller is unready. Until it is false again, only deleted controller pods are updated.
  repair: false
  # --memory. The container requests, and is limited to, 4/3 of it.
  # docs/operate/sizing.md says how much metadata fits. Controllers log a warning before it no longer does.
  memory: 768Mi
  # A request without a limit: snapshots and elections use more for a few seconds.
  cpu: 100m
  storage:
    # Room for the metadata log twice, while it is resized. Kubernetes refuses to change this in an existing release.
    size: 2Gi
    # Block storage; weir refuses network file systems. Default: the cluster's default class.
    className: ""
  # Further server flags, without the dashes.
  settings: {}
  nodeSelector: {}
  # Sets of labels, of which a Node must also have one, such as those of Karpenter and of managed node groups.
  anyNodeSelector: []
  # The values of node.kubernetes.io/instance-type that a Node may have. Default: any.
  instanceTypes: []
  tolerations: []
  # Default: prefer different nodes and zones.
  topologySpreadConstraints: []

broker:
  # Brokers outside the autoscaled fleet. Their ordinals and node ids start at 100.
  replicas: 3
  memory: 1536Mi
  cpu: "1"
  # --drain. The termination grace period is 30 s longer.
  drainSeconds: 60
  # Further server flags, without the dashes, such as {upload-age: 30s}.
  settings: {}
  # As for the controllers. If you set capacity in settings, name the instance types that have it.
  nodeSelector: {}
  anyNodeSelector: []
  instanceTypes: []
  tolerations: []
  topologySpreadConstraints: []

# The controller leader creates and deletes further broker pods.
autoscaling:
  enabled: false
  min: 1
  max: 6
  # Spare capacity for sudden load: a number of brokers, such as 2, or a percentage of the traffic, such as 50%.
  headroom: 0
  # Minimum sizes by time of day, such as ["mon-fri 08:30-18:00=4"], in timeZone.
  schedule: []
  timeZone: UTC
  # A pool of brokers in each of these zones, such as [us-east-1a, us-east-1b, us-east-1c]. max must allow two in each.
  # Default: one pool, whose zones the scheduler chooses. The pods of a removed pool run until you delete them.
  # A zone may shrink to one pod outside the spot pools, so broker.nodeSelector should select on-demand nodes.
  # So should controller.nodeSelector, if the controllers are brokers too.
  zones: []
  # Prefer pods on spot nodes, and fall back to the brokers' own placement while those are unschedulable.
  spot:
    enabled: false
    nodeSelector: {}
    anyNodeSelector: []
    # Default: broker.instanceTypes.
    instanceTypes: []
    tolerations: []

zones:
  # Where a pod reads the label topology.kubernetes.io/zone, for its --rack. A rack in settings replaces it.
  #   pod   its own copy, which Kubernetes makes from 1.35
  #   node  its Node; the chart adds a ClusterRole that can get Nodes
  #   auto  pod from 1.35; before, node with subnets, routing or autoscaling.zones, and else none
  #   none  nowhere
  source: auto
  # The zones of clients without zone=NAME in their client id, such as {us-east-1a: [10.0.0.0/20], us-east-1b: [10.0.16.0/20]}.
  subnets: {}
  # Carries the records of Kafka clients between zones through the object store, which costs less and adds latency.
  routing:
    enabled: false
    # Whose clients are routed: internal, or external with external.brokers.type PodIP.
    listener: internal
    # Clients must reach these on every broker pod: one for each broker, and one more.
    ports: 9700-9955
    # Such as 100ms. Default: the server's, which follows walBudget.
    interval: ""
    # Bytes per second below which a broker sends records directly; 0 always uses the object store, and auto is the
    # rate at which both cost the same.
    minRate: 1MiB

# Access for clients outside Kubernetes, with the same TLS and authentication. See docs/operate/kubernetes.md.
external:
  # What the Service RELEASE-external serves: kafka (on 9094), and any that are on under protocols.
  protocols: []
  # Its type: LoadBalancer or NodePort.
  type: LoadBalancer
  annotations: {}
  # Its node ports, such as {kafka: 30094}. Default: Kubernetes chooses them.
  nodePorts: {}
  # With remoting: the HOST:PORT at which clients reach this Service. Their routes name it.
  remotingAddress: ""
  # These three apply to the brokers' Services too. Local keeps clients' addresses, for ACLs and zones.subnets.
  trafficPolicy: Local
  sourceRanges: []
  loadBalancerClass: ""
  # Allows external.protocols without SASL or required client certificates, and so also without TLS.
  allowUnauthenticated: false
  # Allows external.protocols with SASL but without clientTLS.secret, such as behind a load balancer with TLS.
  allowUnencrypted: false
  # Kafka clients also connect to each broker.
  brokers:
    # LoadBalancer, NodePort, PodIP or HostPort; only the last two work with autoscaling. Default: external.type.
    type: ""
    # The advertised name, such as "{pod}.kafka.example.com". Default: the IP address of the node, or with PodIP of the pod.
    host: ""
    # Of each broker's Service, with {pod} replaced. With PodIP and HostPort: of the headless Service RELEASE-broker.
    annotations: {}
    # With NodePort, a broker's port is this multiple of 1000 plus its node id.
    nodePortBase: 30000

# The ports that any pod may use without a login or a certificate: kafka, cluster, http, and the names under protocols.
# A release needs sasl or required client certificates unless this lists its clients' ports, and clusterTLS.secret with
# the mode require unless it lists cluster.
allowAnonymous: []

clientTLS:
  # A Secret with tls.crt and tls.key, valid for RELEASE.NAMESPACE.svc and *.RELEASE-broker.NAMESPACE.svc.CLUSTERDOMAIN.
  # With controller.broker, it must cover *.RELEASE-controller.NAMESPACE.svc.CLUSTERDOMAIN too.
  secret: ""
  # none, or optional or required to verify client certificates against the Secret's ca.crt.
  clientAuth: none

sasl:
  mechanisms: []
  bootstrapUser: admin
  # A Secret with the key password.
  bootstrapSecret: ""
  # A Secret whose key "key" has at least 32 random characters. SQS, MNS and RocketMQ need it for access keys.
  accessKeySecret: ""

clusterTLS:
  # A Secret with tls.crt, tls.key and ca.crt, from a CA that signs nothing else.
  secret: ""
  mode: require

http:
  # A Secret with the key token, which scrapes must then send. Without one, and unless allowAnonymous lists http, the
  # port serves only the probes, the console's /login, and metrics with aliases for the names of topics and groups.
  tokenSecret: ""
  # A Secret with tls.crt and tls.key.
  tlsSecret: ""

# The ports on which brokers and the bootstrap Service serve other protocols, with the TLS and authentication of
# Kafka's; 0 is off. Usual values: sqs 9324, mns 9424, mqtt 1883 or 8883 with TLS, amqp 5672 or 5671.
protocols:
  sqs: 0
  mns: 0
  mqtt: 0
  amqp: 0
  amqp-management: 0 # RabbitMQ's management API, usually 15672, or 15671 with TLS
  rocketmq: 0 # usually 8081
  remoting: 0 # RocketMQ's remoting protocol, usually 9876, which zones.routing.ports must then leave out

# Further server flags for every node. They are visible in the pods' specs, so pass secrets through env or volumes.
# For example: {transaction-max-timeout: 1h, message-max-bytes: 4MiB}. A value set with weir config takes precedence.
settings: {}
env: []
volumes: []
volumeMounts: []
podAnnotations: {}
podLabels: {}
# For workload identity; applies to the controllers' and the brokers' service accounts.
serviceAccountAnnotations: {}
clusterDomain: cluster.local
# The user, group and volume group of the pods; null lets the platform assign them.
userID: 65532
