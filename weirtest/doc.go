// Package weirtest runs weir inside a Go test. It has three entry points.
//
// # SimulateApp: your application against a failing cluster
//
// [SimulateApp] runs your own code, with its usual client libraries, in virtual time against simulated brokers that
// fail as a seed decides. A failure prints the fewest faults that cause it, a timeline, and the command that replays
// it.
//
//	weirtest.SimulateApp(t, weirtest.App{Run: func(t testing.TB, w *weirtest.World) {
//		client, err := kgo.NewClient(kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(w.DialContext))
//		// ...
//	}})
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
// saw. A seed determines the whole run, and a failure prints the command that replays it. A scenario uses the
// built-in client of [Sim], and tests weir itself.
//
// # Concurrency
//
// All work with t.Parallel, any number of times in one process. The methods of [Cluster] and [Sim] fail the test with
// t.Fatal, so call them from the goroutine of the test that was passed to Start or Simulate.
package weirtest
