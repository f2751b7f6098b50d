# The size medium. Pass it after ../three-zones.yaml. docs/operate/sizing.md has its load, its cost and its latency.
# Java producers need these settings:
#   linger.ms=63 batch.size=262144 max.request.size=4194304 buffer.memory=134217728
# librdkafka producers need these:
#   linger.ms=250 enable.idempotence=true client.software.name=librdkafka-weir-aliases
#
# One pod leads all partitions under a light load, so Java clients also need the timeouts of docs/operate/sizing.md.
walBudget: 4
controller:
  memory: 896Mi
  cpu: 600m
  instanceTypes: [c8gn.medium]
  settings: {capacity: 152MiB, gather-leaders-below: 3MiB}
broker:
  memory: 896Mi
  cpu: 600m
  instanceTypes: [c8gn.medium]
  settings: {capacity: 190MiB}
autoscaling:
  spot:
    instanceTypes: [c8gn.medium, c7gn.medium, c6gn.medium, c6gn.large]
