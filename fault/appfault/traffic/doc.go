// Package traffic finds the moments of an application's work in the bytes of its connections: where it sends a message,
// gets one, or acknowledges one. It knows Kafka's protocol, AMQP 0-9-1, MQTT, SQS and MNS.
//
// It only aims faults, so it never fails. Bytes that it cannot read have no moments.
//
// Concurrency: the package does no I/O, and one goroutine at a time may use a Conn.
package traffic
