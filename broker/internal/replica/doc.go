// Package replica serves the partitions that a broker leads, independently of any wire protocol.
//
// # For front ends
//
// [Topics] finds topics and partitions. [Append] deduplicates a batch, assigns its offsets and reports when it is
// durable. [Consumer.Fetch] runs [Fetch.Read], and [Consumer.Poll] also waits for records. [Partitions] finds offsets
// and deletes records. These operations check the fence (that no other broker has taken over from this one) themselves
// and return the errors in errors.go.
//
// # Lifecycle
//
// The [Manager] follows metadata and creates a [Replica] for each range (the part of a partition's stream that is
// written in one leader epoch) that this broker leads:
//
//	dormant ─▶ opening ─▶ open ─▶ drained ─▶ sealed ─▶ yielded ─▶ closed
//	              └──▶ broken: the stream is unreadable
//
// Only an idle partition begins dormant. It opens in the background if memory allows, or when it is first needed.
//
// A replica can close in any phase. The topic's [Kind] supplies the [Machine] that holds the state: a [Partition] for
// records, or a coordinator. A new coordinator implements these two interfaces, calls [Topics.Reserve], and gets
// failover, moves and shutdown.
//
// # Concurrency
//
// A Topic is immutable. An Append, a Consumer and a Fetch belong to one task; everything else is safe for concurrent
// use. Package broker documents the lock order.
package replica
