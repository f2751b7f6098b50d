// Package messaging is everything that a broker does for MQTT, AMQP, SQS and RocketMQ clients. It stores messages in
// ordinary topics, so the log and the Kafka server work without it, and never import it. Package broker runs it
// through one [Service], and package manager shows it to operators.
//
// The folders are:
//
//   - amqp, mqtt, sqs, rocketmq (gRPC) and remoting (RocketMQ's older protocol), which each serve one protocol;
//   - queueing, which has the queues, exchanges and dead letters that those servers share;
//   - policy and sqlfilter, which evaluate RabbitMQ's policies and RocketMQ's filters without I/O.
//
// The delivery state of each message is in package delivery, because Kafka's share groups need it too.
//
// A Service is safe for concurrent use once it has started.
package messaging
