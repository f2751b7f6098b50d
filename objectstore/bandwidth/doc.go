// Package bandwidth shares a node's network bandwidth among four classes of traffic, in priority order: tail, upload,
// catch-up, background.
//
// The limiter grants bytes in slices of a few milliseconds. Each slice goes to the highest class that is waiting, and
// round-robin to the tasks within that class.
//
// The Pacer needs no configured rate. It keeps backlog readers from taking the processors in bursts while producers are
// active.
//
// # Invariants
//
//	Rate        over any interval, the bytes granted exceed the rate by at most two bursts and one slice
//	NoStarving  a waiting class receives a slice after other classes have received 16
//	CatchUp     a paced consumer is allowed more than its partitions receive, and waits at most 500 ms for a response
//
// # Concurrency
//
// A Limiter is safe for use by many tasks and starts none. Without a rate it only counts bytes.
package bandwidth
