// Package records reads and writes a topic's records for the web console, over a Kafka client.
//
// A search keeps no state between pages. Each page has a budget of bytes and time, and ends with a [Cursor] that holds
// where each partition continues. Pages list every match exactly once, in offset order within a partition. Partitions
// are merged by timestamp as far as the budget reaches.
//
// It knows nothing of HTTP or logins, and joins no group. A [Topic] is safe for concurrent use.
package records
