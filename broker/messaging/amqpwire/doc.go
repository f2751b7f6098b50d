// Package amqpwire encodes and decodes AMQP 0-9-1 as RabbitMQ speaks it, for both ends of a connection. It does no I/O,
// and knows nothing of the state of connections and channels.
//
// Decoded byte slices refer to the input, and decoding allocates only strings. Any task may call its functions, but a
// value belongs to one task at a time, even while it is encoded.
package amqpwire
