// Package metering counts what tenants use at this broker, and stores it in the topic of package usage (rule 86).
//
// A connection counts on its [Tab] without a lock, and the [Meter] collects from the open tabs. Only the broker that a
// client is connected to counts, so forwarding adds nothing. Stored bytes are counted by one broker for the cluster.
//
// Everything is safe for concurrent use. Until the cluster has a tenant, nothing is created or written.
package metering
