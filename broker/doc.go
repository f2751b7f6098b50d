// Package broker serves Kafka, MQTT, AMQP, SQS and RocketMQ clients from the streams of one WAL. [Broker] wires
// together the packages under internal, and starts and stops them in the order that keeps acknowledged data.
//
// # Parts
//
// Each part imports only parts that are listed below it, and none refers to the Broker. The packages nested in a part
// are its state machines, codecs and rules, which other parts may use too.
//
//	importer     creates, seals and promotes the topics that weir import copies
//	manager      lists and changes queues, exchanges, connections and sessions with a client's permissions
//	kafka        Kafka's request decoding, one handler for each API
//	zoneroute    the routes and tunnels that keep the records of Kafka clients in their zone
//	mqtt         MQTT connections, sessions and retained messages
//	amqp         AMQP 0-9-1 connections, channels and consumers
//	sqs          the HTTP APIs of SQS and MNS
//	rocketmq     RocketMQ's gRPC API
//	remoting     RocketMQ's remoting protocol
//	sqlfilter    the SQL92 message filters of RocketMQ's consumers
//	queueing     queues and exchanges; the protocols call them through its package bus
//	frontend     the listeners, connections and request memory of all protocols, and what tenants use
//	access       login, ACLs and quotas for all protocols
//	share        the sessions of Kafka's share groups
//	delivery     the stored progress of share groups and queues
//	txncoord     the transaction coordinator and its markers
//	admin        the rules and operations for topics, record deletion and settings
//	groupcoord   the group coordinator
//	coordinator  the runtime of all coordinators
//	forward      appends, reads and calls at any partition's leader
//	replica      partitions: append, read and watch; the lifecycle of every kind of stream
//	storage      the WAL, its fence, and the recovery of other WALs
//	session      registration, the lease and commands to the controllers
//	streamsgroup the state machine of streams groups
//	config       the settings of topics, groups and brokers
//	clientmem    the memory pool for the state of clients
//	reconcile    the loop that removes whatever has no live owner
//	supervisor   tasks, and failing the broker
//	stats        counters
//
// The rules of partitions and groups are in broker/partition and broker/internal/groupcoord/group, which do no I/O.
// Config.Cluster selects the standalone or the clustered session, and the other parts follow that choice.
//
// # Invariants
//
//  1. AckOrder: answers of one connection leave in the order of its requests.
//  2. AckedDurable: a produce is answered when the ack condition holds (PROTOCOL rule 6), never before.
//  3. DuplicateWaits: a duplicate is answered when its original is durable (rule 29).
//  4. ReadPrefix: a fetch shows a prefix of the log below the high watermark.
//  5. StateAtStart: a partition appends after its state is the range's first durable record (rule 26).
//  6. Definite: an error code says that nothing was appended; after the hand-over to the WAL the outcome
//     is unknown and the connection closes (rule 30). REQUEST_TIMED_OUT promises nothing.
//  7. SealFinal: a partition that was sealed for a move appends nothing any more; its end and state are
//     final (rule 24). Appends that come later wait for the next owner's name, and were never framed.
//  8. OwedOneHop: what a WAL owes is read from its holder, which looks nowhere else (rule 27).
//
// # Lock order
//
// Each part owns its locks. No mutex is held across anything that blocks, and mutexes nest only from left to right:
//
//	the WAL's lock → replica.Partition.mu → kafka.produceCall.mu or replica.skipped.mu
//	the WAL's lock → coordinator.Runtime.mu
//	replica.Topics.mu → replica.Topics.comingMu, replica.Replica.openMu or storage.Handovers.mu
//	replica.Topics.mu → replica.waker.mu → replica.Replica.openMu
package broker
