// Package routing reads those records of an MQTT log that may match some topic filters. The partition's leader selects
// them, so that a reader's cost follows its own messages. It may return too many, never too few (rule 95).
//
// Filters travel as [Key]s. A broker that tails a log registers its keys with the leader, as an [Interest]. A reader of
// a backlog sends them with each request, and the leader skips what its index rules out. The leader stores nothing: a
// new one asks for interests again, and builds its index from what the first reader passes.
package routing
