// Package amqp serves AMQP 0-9-1 on the queues and routing exchanges of package bus. The broker that accepts a
// connection serves it, and stores nothing of its own.
//
// A connection has a task that reads and executes methods in order, and one that writes. Publishing and acknowledging
// do not wait for their writes, and neither does closing a channel. A method that reads or empties a queue first waits
// for the connection's messages to that queue, and closing the connection waits for everything. Each consumer has a
// task that subscribes, and one that renews its registration. What a channel owes its client is kept without
// I/O, in ledger.go.
//
// One mutex guards a connection with its channels and consumers. It comes before that of bus.Channel.
//
// The files api*.go serve RabbitMQ's management API. They declare through the same topology as a connection. For
// rates and connections they ask every broker, which responds from its traffic and its directory.
package amqp
