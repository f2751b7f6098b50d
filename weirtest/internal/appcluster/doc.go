// Package appcluster is the simulated cluster that a user's application runs against, and the faults that a seed draws
// for it. Its brokers have a server's default timers and serve the real protocols. It judges nothing but that no node
// exits by itself: the application's test has the assertions.
//
// A fault is set off by one of the application's requests and not by the clock. A test of any length therefore meets
// some faults, they find requests in flight, and leaving one out moves the others as little as possible.
//
// Concurrency: everything belongs to the goroutine that drives the world.
package appcluster
