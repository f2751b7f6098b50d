// Package amqpconn is the client's side of an AMQP 0-9-1 connection with one channel, for tests and simulated clients.
// It lists the steps of the handshake, puts each method on its channel, and joins the broker's frames into messages.
//
// The package does not dial, set deadlines, retry or judge a response, because those choices are what distinguishes
// its callers. One task uses an [Assembler].
package amqpconn
