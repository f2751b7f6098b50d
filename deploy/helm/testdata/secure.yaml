objectStore: {credentialsSecret: credentials}
controller: {memory: 256Mi, settings: {metadata-size: 64MiB, load-interval: 500ms}}
broker: {replicas: 1, memory: 256Mi}
autoscaling: {enabled: true, min: 1, max: 2}
clientTLS: {secret: client-tls, clientAuth: optional}
sasl: {mechanisms: [SCRAM-SHA-512], bootstrapSecret: admin}
clusterTLS: {secret: cluster-tls}
http: {tokenSecret: http-token, tlsSecret: client-tls}
settings: {lease: 10s}
