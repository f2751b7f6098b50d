// Package holdback finds out what limits the rate at which a client publishes, and says how to lift that limit.
//
// A client that waits in its own buffer, or whose requests wait in the socket, sees a latency that no request metric
// shows. So each connection has a [Tracker], which times the client's publishes, the broker's acknowledgements and
// the pauses between the broker's reads. It knows no protocol and does no I/O. [Advise] turns its [Report] into the
// setting to change. docs/internals/held-back.md describes the method and its limits.
package holdback
