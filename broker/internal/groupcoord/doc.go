// Package groupcoord runs the I/O-free state machines of package group on the partitions of the offsets topic, each on
// a coordinator.Runtime. It routes requests, and holds each response until its records are durable or the fence is
// confirmed.
//
// Any task may call [Groups].
package groupcoord
