// Package queueing serves topics as queues, through any broker. It acts with the broker's authority; clients reach it
// through package bus, which applies their names, ACLs and quotas.
//
// A queue is a topic with queue settings, and a queue group in package delivery that holds its progress. Named groups
// are further queues on a plain topic. The broker that accepts a call checks it and forwards it to the leaders of the
// topic's partitions.
//
// This package declares and deletes queues, sends, receives with timed leases, and manages groups. [New] also connects
// the other parts, each of which imports only those that are listed after it:
//
//	leader    serves the partitions that this broker leads: leases, dead letters, half messages and redrives
//	consumer  holds messages for connected clients: channels, subscriptions, feeds and renewed leases
//	exchange  routes messages to queues: exchanges, bindings and virtual hosts
//	cluster   looks up topics and calls leaders
//	queuerpc  encodes the operations that a broker asks of a leader
//	queuedef  defines the types, limits, errors, names and record headers that all of them share
//
// # Adding a queue argument
//
// The front end parses the argument into queuedef.Settings. A value of its own is stored as a field of
// topicconfig.Queue, which queuedef.ConfigOf and queuedef.InfoOf convert, queuedef.Settings.Check validates, and
// sameSettings compares. An argument that is stored as an attribute is decoded in queuedef.PolicyOf instead. If it
// changes deliveries, searchPolicyFor in package leader passes it to the queue.Dispatcher. If a policy can set it,
// package policy needs its key. A new stored field also needs a new feature level, below which it is refused.
//
// # Concurrency
//
// A [Service] is safe for concurrent use. The packages leader and consumer each describe the order of their mutexes.
package queueing
