// Package remotingwire encodes and decodes the frames and messages of RocketMQ's remoting protocol, without I/O.
//
// A frame is its length, the encoding of its header in one byte, the header's length in three, the header and a body.
// Integers are big-endian.
package remotingwire
