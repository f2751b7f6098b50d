// Package bus is what front ends call for queues and exchanges. It applies names, ACLs and quotas and logs
// administrative changes once for all protocols, and leaves the work to package queueing.
//
// A queue's ACL resource is its name, and an exchange's is the topic "exchange:NAME". Sending needs Write, and
// receiving and settling need Read. The Kafka operation that corresponds to each other call is in its comment.
//
// The clients of a tenant pass and get names without its prefix.
//
// Every call works on any broker, and is safe for concurrent use. An error matches one of this package's, or that of
// the scope, and has a text for the client. Only ErrUnknownOutcome leaves open whether the call took effect.
package bus
