# The size large. Pass it after ../three-zones.yaml. docs/operate/sizing.md has its load, its cost and its latency.
# Java producers need these settings:
#   linger.ms=25 batch.size=262144 max.request.size=4194304 buffer.memory=134217728
# librdkafka producers need these:
#   linger.ms=100 enable.idempotence=true client.software.name=librdkafka-weir-aliases
walBudget: auto
controller:
  memory: 4096Mi
  cpu: 1500m
  instanceTypes: [m6in.large]
  settings: {capacity: 298MiB, gather-leaders-below: "0"}
broker:
  memory: 4096Mi
  cpu: 1500m
  instanceTypes: [m6in.large]
  settings: {capacity: 372MiB}
autoscaling:
  spot:
    instanceTypes: [m6in.large, m6idn.large, r6in.large, r6idn.large]
