// Package appfault decides which faults a seed has for a user's application, and when. The simulated cluster of
// weirtest and the real one of `weir dev run` both carry out its plans.
//
// A fault is set off by one of the application's requests and not by the clock. A test of any length therefore meets
// faults, they find requests in flight, and an idle application is left alone. A [Plan] has no end, and its faults are
// as frequent after a million requests as at the start.
//
// Retries are requests too, so an outage sets off further faults. A [Pacer] keeps those from becoming one outage that
// never ends.
//
// Concurrency: the package does no I/O, and one goroutine at a time may use a Plan or a Pacer.
package appfault
