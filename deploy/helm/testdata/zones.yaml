# On top of secure.yaml. The fleet's minimum adds a second broker to each zone.
controller: {replicas: 1}
broker: {replicas: 3}
autoscaling: {min: 3, max: 6, zones: [a, b, c]}
zones:
  subnets: {a: [10.0.0.0/16], b: [127.0.0.0/8], c: [10.2.0.0/16, "fd00::/8"]}
  routing: {enabled: true, listener: external, ports: 9700-9719, minRate: 0}
protocols: {mqtt: 8883}
external: {protocols: [kafka, mqtt], brokers: {type: PodIP}}
