# The size small. Pass it after ../three-zones.yaml. docs/operate/sizing.md has its load, its cost and its latency.
# Java producers need these settings:
#   linger.ms=125 batch.size=262144 max.request.size=4194304 buffer.memory=134217728
# librdkafka producers need these:
#   linger.ms=500 enable.idempotence=true client.software.name=librdkafka-weir-aliases
#
# One pod leads all partitions under a light load, so Java clients also need the timeouts of docs/operate/sizing.md.
walBudget: 2
controller:
  memory: 896Mi
  cpu: 600m
  instanceTypes: [t4g.small]
  settings: {capacity: 15MiB, gather-leaders-below: 3MiB}
broker:
  memory: 896Mi
  cpu: 600m
  instanceTypes: [t4g.small]
  settings: {capacity: 15MiB}
autoscaling:
  spot:
    instanceTypes: [t4g.small, t4g.medium, c7g.medium, c8g.medium]
