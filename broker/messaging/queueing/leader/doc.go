// Package leader serves the queues of the partitions that this broker leads. It decides which message goes to whom, and
// stores that decision before it replies. It does not check a client's rights, and it leaves the rules of delivery to
// queue.Dispatcher.
//
// A declared queue is a topic that was created as a queue, and a plain topic is an ordinary Kafka topic. To accept a
// message is to acknowledge it. A message is finished once it will never be delivered again, for whatever reason.
//
// # Requests
//
// [Leader.Serve] performs the operations of package queuerpc (requests.go). Each works on a partition queue, which is
// one group's state for one partition (partition_queue.go). A receive scans the log for deliverable records (search.go,
// scan.go), leases them, and waits for the write that stores the leases (writes.go). A long poll leases nothing: it
// only waits until a receive would find a message (long_poll.go). Sends to a FIFO queue pass through deduplication
// (dedup.go).
//
// Brokers with connected consumers are holders. They sync with the partition queue (holders.go), whose distributor
// shares new messages among them (distributor.go).
//
// # Work without a request
//
// Maintenance visits a partition when a message expires or runs out of deliveries, and trims and unloads idle queues
// (maintenance.go). Dead letters, and delayed messages that are too many to track, move to another topic (moves.go), if
// need be through [Exchanges]. The same visits delete temporary queues (lifetime.go), resume [MoveTasks], and check the
// half messages of [Transactions].
//
// # Concurrency
//
// All exported types are safe for concurrent use. Leader.mu comes before the mutex of a partition queue or a
// dedupTable, and the mutex of cluster.Wakeups comes last.
package leader
