// Package weir is the root of the module: a broker for Kafka, MQTT, AMQP, SQS and RocketMQ clients that keeps its data
// in object storage. The server is in cmd/weir.
//
// The module's only Go API is package weirtest, which runs a broker inside a Go test, with its commands setup and
// exact. Every other package may change or move in any release.
package weir
