// Package coordinator runs the I/O-free state machines of package group on the partitions of the offsets topic. It
// routes requests, appends the machines' records, fires their timers, and holds each response until its records are
// durable or the fence is confirmed. Package replica opens, moves and closes the partitions.
//
// Any task may call [Groups]. Each partition has one mutex and one task.
package coordinator
