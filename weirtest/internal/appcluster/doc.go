// Package appcluster is the simulated cluster that a user's application runs against, and carries out the faults that
// package appfault draws for it. Its brokers have a server's default timers and serve the real protocols. It judges
// nothing but that no node exits by itself: the application's test has the assertions.
//
// Concurrency: everything belongs to the goroutine that drives the world.
package appcluster
