// Package quota implements Kafka's client quotas without I/O: their stored form, which of them apply to a client, and
// for how long a client that exceeds one is throttled. Callers pass in the time, and mute connections
// themselves. A Table and a Bucket are safe for concurrent use; a Ledger needs the caller's lock.
package quota
