// Package kafkaops holds the operations over a Kafka client that the weir command and the web console share: finding
// a position in a log, describing a group of any type, resetting its offsets, and reading settings with units.
//
// It neither connects nor prints: the caller brings the client. Its functions are safe for concurrent use.
package kafkaops
