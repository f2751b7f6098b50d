// Package interop is the simulator's workload in which all protocols share one topic. What one of them writes, the
// others must read as the manual says, while transactions, compaction, deletions, new partitions, ACLs, quotas and
// tenants apply to that topic.
//
//	settings.go                   what a seed draws
//	message.go                    a message, and what each protocol shows of it
//	ledger.go                     the checker, without I/O
//	client.go, operator.go        the operations of a plan, and the setup
//	finish.go, wakeup.go          the checks after the faults
//	kafka.go, sqs.go, amqp.go, …  writing and reading in each protocol
//	remoting*.go                  RocketMQ's remoting protocol, with a topic and a checker of its own
//
// Each message is sent once. Everything is used by the tasks of one simulated world, one at a time.
package interop
