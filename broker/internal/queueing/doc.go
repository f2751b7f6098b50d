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
// fences its predecessors, and unloaded when idle. It stores its changes in numbered writes, several at a time, and
// every response about a lease waits for its own. After a failed write the unit ends, and the next call loads another.
//
// A long poll leases nothing: it only waits until a receive would find a message. Each broker has one per queue in
// flight, and its other receivers wait their turn.
//
// Queues without consumers are visited when a message expires or runs out of deliveries (chores.go). Such messages, and
// delayed ones that are too many to list, move to another topic (moves.go).
//
// The same visits resume [MoveTasks], and check the half messages of [Transactions].
//
// # Held messages
//
// A [Channel] holds messages for a connected client. Its broker has one feed for each partition, which sends the
// settlements and credit of all its channels to the leader, and deals the response to their consumers. The unit's
// dealer shares out new messages among the feeds, and calls them through wakeups.
//
// # Temporary queues and routing
//
// The leader of a queue's first partition knows its consumers, and deletes the queue when its Lifetime is over
// (lifetime.go). [Routes] are exchanges that match routing keys or headers, [Hosts] are AMQP's virtual hosts, and
// [Leases] renew timed leases.
//
// # Concurrency
//
// Service.mu comes before the mutex of a unit or a dedupTable. No other package's lock is taken under them.
package queueing
