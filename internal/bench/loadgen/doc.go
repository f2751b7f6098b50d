// Package loadgen is the load generator of every benchmark that sends messages: `weir bench`, `make bench`,
// `make figures` and `make compare-release`. A Driver connects the clients of one protocol. Run decides when each
// message is sent, and a Recorder measures what becomes of it. Table formats the results.
//
// Producers follow a schedule that does not depend on the server's responses, and latency counts from the scheduled
// send time. A stall therefore delays every message that was due during it: there is no coordinated omission. A run
// ends on time even if a client blocks for ever. Whatever is unsent or unacknowledged by then counts with the time that
// it has waited.
//
// The package uses the real clock, and never runs in the simulator.
//
// Concurrency: Run starts a goroutine for each producer. They and the driver's consumers share one Recorder, which has
// a mutex. The callbacks of a Plan are called from the goroutine that called Run.
package loadgen
