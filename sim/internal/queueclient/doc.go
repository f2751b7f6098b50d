// Package queueclient is the simulator's SQS, MNS and RocketMQ clients. They send their requests to any broker, and
// record in a check.QueueHistory what they were told. They share no code with the broker but the simulator's framing
// and RocketMQ's messages.
//
// Everything is used by the tasks of one simulated world, one at a time.
package queueclient
