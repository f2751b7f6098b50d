// Package policy implements RabbitMQ's policies, which give settings to the AMQP queues and exchanges whose names
// match a pattern. It does no I/O.
//
// A policy is an entity of the metadata, and changes nothing that is stored of a queue. Each broker keeps a [Table] of
// all policies, and a [Queue] picks a [Selection] from it and derives the settings that one queue is served with. So
// brokers with the same metadata agree, and a declaration is still compared with the declared arguments.
//
// It neither stores policies nor checks permissions. All its types but Room are safe for concurrent use.
package policy
