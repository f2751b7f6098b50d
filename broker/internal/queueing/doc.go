// Package queueing serves topics as queues, through any broker. It acts with the broker's authority; clients reach it
// through package bus.
//
// A queue is a topic with queue settings, and a queue group in package delivery that holds its progress. The broker
// that accepts a call checks it and forwards it to the leaders of the topic's partitions.
//
// Named groups are further queues on a plain topic. Consumer groups among them have their own rules (groups.go).
//
// # On a partition's leader
//
// A unit is one group's queue.Dispatcher for one partition, in one leader epoch. It is loaded on first use, which
// fences its predecessors, and unloaded when idle. Its task stores all changes that have gathered in one write, and
// every response that depends on them waits for it. After a failed write the unit ends, and the next call
// loads another.
//
// A long poll leases nothing: it only waits until a receive would find a message. Each broker has one per queue in
// flight, and its other receivers wait their turn.
//
// Queues without consumers are visited when a message expires or runs out of deliveries (chores.go). Such messages, and
// delayed ones that are too many to list, move to another topic (moves.go).
//
// # Temporary queues and routing
//
// The leader of a queue's first partition knows its consumers, and deletes the queue when its Lifetime is over
// (lifetime.go). [Routes] are exchanges that match routing keys, and [Leases] keep deliveries for a connection.
//
// # Concurrency
//
// Service.mu comes before the mutex of a unit or a dedupTable. No other package's lock is taken under them.
package queueing
