// Package recording keeps what the page of a simulated run shows besides the clients' history.
//
// A [Cluster] watches the metadata and the machines of any cluster, and draws the lanes of partitions and
// nodes. A [Seed] adds what the simulated disks and the object store have seen of each record.
//
// Recording only looks. It sends nothing, draws no random number and sets no timer, so it changes no run.
//
// Concurrency: one goroutine at a time may use a value of this package.
package recording
