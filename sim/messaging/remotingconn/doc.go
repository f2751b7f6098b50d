// Package remotingconn is the client's side of RocketMQ's remoting protocol, for simulated clients. It shares no code
// with the broker, and does not retry or judge a response. See package clientconn.
package remotingconn
