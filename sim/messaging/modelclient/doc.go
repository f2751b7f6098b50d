// Package modelclient runs the programs of package model over the wire protocols. It does its I/O through package host,
// so the same code drives weir in the simulator, and RabbitMQ, ElasticMQ and mosquitto on loopback.
//
//	program.go                 what the protocols share: running with and without faults, and dialing
//	amqp.go, amqp_conn.go      AMQP 0-9-1
//	sqs.go, mqtt.go            SQS's JSON protocol, and MQTT 3.1.1 and 5
//	namespace.go               weir's tenants and virtual hosts
//
// A Program belongs to one task at a time.
package modelclient
