// Command weir runs and operates a weir node, a Kafka-compatible log broker whose data lives in object
// storage behind a small write-ahead log.
//
//	weir server                    one process: broker and controller, Kafka on 127.0.0.1:9092
//	weir topic|group …             operate it over the Kafka protocol
//	weir produce|consume TOPIC     lines in, lines out
//	weir recover                   give up a lost WAL volume, by an operator's explicit word
//	weir sim …                     replay seeds of the simulator
//	weir version
//
// This package has weir version, and assembles the other commands from the packages below it:
//
//	internal/server   weir server, fsck, restore and recover
//	internal/admin    the clients of a running cluster, such as weir topic, cluster and produce
//	internal/tools    weir init, dev, sim, bench and cost
//	internal/cli      what the commands share: flag types, connections, signals and output
//	internal/clitest  helpers for their tests
//
// Only cloud.go imports the adapters of GCS, Azure, OSS and EC2. The nocloud build tag replaces it with cloud_none.go,
// which leaves S3 and directories as the only stores.
//
// The command is the outermost layer: flags, files, signals, HTTP and the terminal. It holds no rule of the
// system. It is exempt from the host seam's ban list.
package main
