// Package forward lets any broker append to and read from any partition, for clients that cannot follow redirects. It
// acts with the broker's authority: callers authorize their clients and account for the memory of what they pass in.
//
// [Forwarder.Publish] batches records as an idempotent producer, a [Reader] long-polls for decoded, committed records,
// and [Forwarder.Call] runs another package's handler at a partition's leader. All of them retry across moves and
// failovers under rule 70, and do not use the network for a partition that this broker leads.
//
// # Outcomes
//
// An error that matches replica.ErrUnknownOutcome leaves open whether the operation took effect. After any other, it
// did not and never will.
package forward
