// Package amqpconn is the client's side of an AMQP 0-9-1 connection with one channel, for tests and simulated clients.
// It lists the steps of the handshake, puts each method on its channel, and joins the broker's frames into messages.
//
// It does not retry or judge a response. See package clientconn. One task uses a [Conn].
package amqpconn
