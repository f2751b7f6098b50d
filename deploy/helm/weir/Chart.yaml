apiVersion: v2
name: weir
description: A Kafka-compatible log broker on object storage
type: application
version: 0.8.0
appVersion: 0.8.0-dev
# Node ids come from the pod index label of StatefulSets.
kubeVersion: ">=1.28.0-0"
