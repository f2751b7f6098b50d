// Package longtimer names the server's timeouts and intervals of 30 s or more, and lets the simulator shorten them. A
// seed's faults last for about that long, so the code behind such a timer would otherwise never run. On a real host a
// timer keeps its length, and costs one type assertion.
//
// A timer belongs here if weir is correct at any length of it. One that a protocol promises to clients does not, nor
// one whose expiry declares data lost or stops a process that is otherwise healthy.
//
// Concurrency: everything may be called from anywhere, also under a mutex.
package longtimer
