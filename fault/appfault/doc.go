// Package appfault decides which faults a seed has for a user's application, and when. The simulated cluster of
// weirtest and the real one of `weir dev run` both carry out its plans.
//
// A fault is set off by one of the application's requests and not by the clock. A test of any length therefore meets
// faults, they find requests in flight, and an idle application is left alone. A [Plan] has no end, and its faults are
// as frequent after a million requests as at the start.
//
// Most requests are handshakes, polls and heartbeats, and most bugs need a fault at one of a few [Moments]: between a
// send and its confirmation, or between a delivery and its acknowledgement. A plan therefore also counts each kind of
// moment by itself, and aims faults at it. The package traffic finds the moments, and the package rebalance carries out
// the faults of consumer groups.
//
// Retries are requests too, so an outage sets off further faults. A [Pacer] keeps those from becoming one outage that
// never ends.
//
// Concurrency: the package does no I/O, and one goroutine at a time may use a Plan or a Pacer.
package appfault
