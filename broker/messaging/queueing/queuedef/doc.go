// Package queuedef defines what all queueing packages and the front ends share: the types of queues, messages and
// acknowledgements, their limits and errors, the names of their topics, and the headers of their records
// (docs/internals/format/queues.md). [PolicyOf] decodes the attributes of a queue into what they mean to the brokers.
//
// The package does no I/O and starts no tasks. Its functions are safe for concurrent use.
package queuedef
