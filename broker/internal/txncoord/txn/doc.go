// Package txn is the state machine of the Kafka transaction coordinator (KIP-98, KIP-360, KIP-890), with its log
// records and snapshot (docs/internals/format/transaction-log.md). It does no I/O and is not safe for concurrent use.
//
//	Empty ─▶ Ongoing ─▶ PrepareCommit ─▶ CompleteCommit ─▶ Ongoing, Empty or Dead
//	            └─────▶ PrepareAbort  ─▶ CompleteAbort  ─▶ likewise
//
// A pipelined transaction goes from PrepareCommit or PrepareAbort straight to Ongoing; see pipeline.go.
//
// A [Machine] changes its state at once and queues a record for each change, so that consecutive changes share a WAL
// write. Its caller must:
//
//   - append the records in order;
//   - hold each response until the records of its transactional id are durable;
//   - hold each enrollment while [Machine.AwaitsMarkers];
//   - send markers only once the Prepare record is durable, and call [Machine.Complete] when all of them are;
//   - if a decided entry has an Earlier transaction, give each of its partitions that marker first.
package txn
