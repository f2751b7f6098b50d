// Package fanout runs a loop's iterations on a bounded number of host tasks. It is for work that waits on the object
// store, where latency and not CPU limits a serial loop. Iterations run concurrently, so each writes only to its own
// slot of a result slice or takes a lock.
package fanout
