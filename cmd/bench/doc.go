// Command bench measures a weir server beside the two things that bound it: the disk's own sync, and
// cmd/bench/bare, the least code that can acknowledge a synced produce request.
//
//	go run ./cmd/bench                 about five minutes: make bench
//	go run ./cmd/bench --short         about two minutes
//	go run ./cmd/bench --only 'idle partitions'    10,000 to a million partitions on both WALs, minutes for each
//	go run ./cmd/bench --only isolation    latency beside a backlog reader, a minute for each broker
//	go run ./cmd/bench --only store    the delayed-store profile alone, about four minutes
//	go run ./cmd/bench --only 'object WAL'    that profile's cases with --wal object
//	go run ./cmd/bench --only kafka --kafka-jars bin/kafka    against Apache Kafka; see docs/evidence/benchmarking.md
//	go run ./cmd/bench --only 'kafka cluster' --kafka-jars bin/kafka    three nodes against three Kafka brokers alone
//
// The delayed-store profile runs weir on an S3 server in memory, with the latency of a cloud store.
// docs/evidence/benchmarking.md has its method. The rest is about the other cases.
//
// It builds both servers into a temporary folder, starts them with their data on the same disk, and drives
// them with the same client over loopback. Every case is run on one and the other in turn, several times,
// because a shared disk drifts by a factor of five within minutes: only ratios of neighbours mean anything.
// While one server is measured the other is stopped (SIGSTOP), so that what it does in the background is
// paid by itself. Server processor time is read from /proc.
//
// The output is Markdown: a table of cases, and a verdict for each budget. bench judges speed only; whether
// what was acknowledged is there after a crash is asked by other tests.
//
// Concurrency: one goroutine a connection, which writes what its window allows and reads answers in turn.
package main
