// Package clientconn is the connection that the simulated clients of the other protocols share. It dials, sets
// deadlines, and keeps the part of a packet that has arrived when a read times out.
//
// Packages amqpconn, mqttconn, sqsconn and remotingconn each add one protocol to it. None of them chooses a broker,
// retries or judges a response, because those choices are what distinguishes their callers.
//
// One task at a time reads from a [Conn].
package clientconn
