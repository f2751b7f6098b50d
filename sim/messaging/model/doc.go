// Package model is the reference model of queues, exchanges and MQTT. It draws topologies and operations from a seed,
// and says what each operation may return. It follows the protocols and the manual, does no I/O, and imports nothing of
// the broker. Package modelclient runs its operations against weir, RabbitMQ, ElasticMQ and mosquitto.
//
//	amqp.go, amqp_draw.go  AMQP's operations and routing, and their generator
//	amqp_exact.go          the one result that each AMQP operation has without faults
//	amqp_ledger.go         what AMQP clients may see under faults
//	sqs.go, mqtt.go        the models of SQS and MQTT, with and without faults, and their generators
//
// A model belongs to one namespace, whose operations run one after another. Under faults, an operation without a
// response may take effect at any later time, so the model marks the messages that it concerns as uncertain.
package model
