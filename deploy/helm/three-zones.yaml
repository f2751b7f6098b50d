# Values for the recommended cluster: in each of three zones one on-demand pod that is both a controller and a broker,
# and spot brokers for the peaks. Each pod is sized to fill an m6in.large. Change the zones and the subnets to yours,
# and outside EKS the node labels too. See docs/operate/kubernetes.md.
controller:
  replicas: 3
  broker: true
  memory: 2Gi
  cpu: 1500m
  nodeSelector: {eks.amazonaws.com/capacityType: ON_DEMAND}
  # 80% of the brokers' capacity.
  settings: {capacity: 298MiB}
  topologySpreadConstraints:
    - topologyKey: topology.kubernetes.io/zone
      maxSkew: 1
      minDomains: 3
      whenUnsatisfiable: DoNotSchedule
      labelSelector:
        matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: controller}

broker:
  replicas: 0
  memory: 2Gi
  cpu: 1500m
  # Where the autoscaler's pods run while there are no spot nodes.
  nodeSelector: {eks.amazonaws.com/capacityType: ON_DEMAND}
  # What one pod can send in a second; see Capacity in docs/operate/scaling.md.
  settings: {capacity: 372MiB}

autoscaling:
  enabled: true
  min: 0
  max: 30
  zones: [us-east-1a, us-east-1b, us-east-1c]
  spot:
    enabled: true
    nodeSelector: {eks.amazonaws.com/capacityType: SPOT}

zones:
  subnets: {us-east-1a: [10.0.0.0/20], us-east-1b: [10.0.16.0/20], us-east-1c: [10.0.32.0/20]}
  routing: {enabled: true, minRate: auto}
