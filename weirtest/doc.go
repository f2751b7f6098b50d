// Package weirtest runs weir inside a Go test. It has two entry points, and only the second is deterministic.
//
// # Start: real brokers for real clients
//
// [Start] runs the production broker in the test's process, on loopback ports and temporary files. Any Kafka client can
// connect. Time, scheduling and the network are real, so no two runs are alike.
//
//	c := weirtest.Start(t)
//	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...))
//
// # Simulate: a deterministic scenario
//
// [Simulate] runs the same broker code on simulated machines in virtual time, and checks everything that the clients
// saw. A seed determines the whole run, and a failure prints the command that replays it. Real Kafka clients cannot run
// inside the simulator, because they use goroutines, clocks and sockets that it does not control; a scenario uses the
// built-in client of [Sim] instead.
//
// # Concurrency
//
// Both work with t.Parallel, any number of times in one process. The methods of [Cluster] and [Sim] fail the test with
// t.Fatal, so call them from the goroutine of the test that was passed to Start or Simulate.
package weirtest
