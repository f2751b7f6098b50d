// Package quota implements Kafka's client quotas without I/O: their stored form, which of them apply to a client, and
// for how long a client that exceeds one is throttled. Callers pass in the time, and mute connections
// themselves. A Table and a Bucket are safe for concurrent use; a Ledger needs the caller's lock.
//
// The sections below describe how a broker applies this to Kafka connections. docs/reference/limits.md lists the
// limits.
//
// # What is charged
//
// A Fetch or ShareFetch response holds at most the bytes that consumer_byte_rate allows in one second, but at least
// one batch.
//
// Kafka measures the time of its handler threads for request_percentage. weir has no such threads, and charges a
// fixed estimate: 50 µs per request, plus 1 ns per byte of the request and its response.
//
// # When a quota is overdrawn
//
// The request that overdraws the quota is still served, however large it is. Its response carries throttle_time_ms,
// and the broker takes no further request from that connection until the time has passed (KIP-219). This also holds
// with acks=0, which has no response. While a connection is throttled, it holds no request memory and does not delay
// a shutdown.
//
// While a quota is overdrawn:
//
//   - A Fetch or ShareFetch over consumer_byte_rate gets a throttle time and no records, as in Kafka. The
//     connection's next fetch after the throttle is served, so consumers that share a quota take turns. Sessions and
//     acknowledgements are unaffected.
//   - A connection's first Produce waits until the earlier usage is paid for. If that would take over half its
//     timeout, it gets REQUEST_TIMED_OUT and a throttle time at once, and nothing is appended. A retry on that
//     connection is served after the throttle.
//   - With acks=0, that first Produce waits for up to 5 minutes. If that is not enough, its records are dropped and
//     the connection is closed.
//   - A connection's first request over request_percentage waits for up to 30 s. If that is not enough, ApiVersions
//     and Fetch get a throttle time, and other requests close the connection.
//
// When a connection's throttle time has passed, the broker serves one Produce request from it, even if the quota is
// still overdrawn. It also serves the pipelined Produce requests that it has already buffered from that connection,
// up to 64 KiB. All these requests count against the quota, and so lengthen the next throttle.
//
// A broker keeps the clients' usage only in memory. It forgets that usage when it restarts, or when it registers
// again after it was fenced.
package quota
