// Package lean has load drivers for MQTT, AMQP, SQS and RocketMQ's two protocols. Their clients do the least that each
// protocol allows, so that a load leaves most of the processors to the server. They work on weir and on each protocol's
// usual server.
//
// Concurrency: a driver serves one run. An MQTTConn takes one call at a time.
package lean

// Load says which clients a driver connects.
type Load struct {
	Addr      string
	Senders   int // each waits for the acknowledgement of one message, or of one batch
	Batch     int // the messages that a sender of AMQP or SQS has in flight; the other protocols have one
	Consumers int // that share the messages; none if 0. MQTT has at most one, and remoting one for each queue
}
