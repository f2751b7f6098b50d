// Package callsite names the internal calls of weir by their callers, and lets the simulator make each of them fail,
// be slow, or time out and be applied later. Faults of links and disks seldom do that to a rare call, and retries hide
// most of them from its caller. On a real host a call costs one type assertion.
//
// Concurrency: everything may be called from anywhere.
package callsite
