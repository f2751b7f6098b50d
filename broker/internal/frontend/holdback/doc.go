// Package holdback finds out what limits the rate at which a client publishes, and says how to lift that limit.
//
// A client that waits in its own buffer, or whose requests wait in the socket, sees a latency that no request metric
// shows. So each connection has a [Tracker], which times the client's publishes, the broker's acknowledgements and
// the pauses between the broker's reads. It knows no protocol and does no I/O. [Advise] turns its [Report] into the
// setting to change.
//
// A broker judges each connection over periods of at least 5 seconds, and reports the latest complete one.
// docs/reference/limits.md lists the clients that this method misses.
//
// # A full window
//
// A broker cannot see a client's limit on requests in flight, so it looks for the stalls that the limit causes. It
// times every publish whose acknowledgement waits for a write, and every acknowledgement. The cause is "client" if
// all of these hold:
//
//   - The client stopped at least five times with about as many publishes in flight as it ever had, and resumed after
//     an acknowledgement.
//   - Those stops, up to the acknowledgement, fill three quarters of the period. A client that sends little stays
//     silent after its acknowledgement, and that time does not count.
//   - The time from the acknowledgement to the next publish varies no more than the time between the publishes. A
//     client on a timer keeps its own rhythm instead.
//
// The cause is "budget" if these two also hold:
//
//   - For a quarter of the time, the objects of this broker's WAL waited for the request budget.
//   - The budget's interval is at least a quarter of the client's latency.
//
// The advice for this cause names a price, which is that of doubling the budget and spending all of it.
//
// # A connection that is not read
//
// On Kafka, MQTT, AMQP and RocketMQ remoting connections, the broker counts every pause of at least 1 ms between two
// of its reads, including a pause that has not ended yet. A reader pauses for request memory, a quota, room in the
// WAL, a transaction's coordinator, or the work on a large request. The cause is "unread" if pauses fill half of the
// period. SQS, MNS and gRPC have no such pauses: a request waits at most 2 s for memory, and is then refused.
package holdback
