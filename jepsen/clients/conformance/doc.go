// Package conformance compares weir with Apache Kafka, and runs Kafka's command-line tools against weir.
//
// It holds only tests, which have the build tags integration and kafka. `make verify-kafka` installs Kafka's jars and
// runs them. All servers listen on the loopback interface.
//
// TestDifferential sends the same requests to one Kafka broker and one weir server, at every version that both serve,
// and compares every field of the responses except error messages. Ids, addresses and times are normalized first. A
// difference fails the test unless differences_test.go lists it.
//
// TestHistories runs the same writes, transactions, restarts and compactions on both, and compares fetches from every
// offset. Java, librdkafka, kafka-python and KafkaJS must then read from weir what Kafka's responses hold.
//
// The tests named UnderFaults run Kafka Connect, MirrorMaker 2, Kafka Streams and a share consumer against a three-node
// cluster whose nodes are killed and whose partitions move. `make verify-ecosystem` runs them, and the tests named
// Recipe, which follow docs/use/recipes.md.
//
// The tests named TestImport move topics, groups and applications from one shared Kafka broker with `weir import`, and
// compare the two logs by fetching from both. `make verify-import` runs them.
package conformance
