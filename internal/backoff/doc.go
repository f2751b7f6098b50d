// Package backoff computes exponentially growing retry delays and waits for them on the host clock. It also repeats a
// request that is slow.
//
// It does not decide what is retried, and it adds no jitter: callers draw that from their own seeded
// generator, so that simulated runs stay reproducible.
//
// Concurrency: an Exponential belongs to one task, or is guarded by its owner's lock.
package backoff
