package metering

import "github.com/weirmq/weir/broker/usage"

// Usage below these amounts is that of idle clients: their time, heartbeats and empty polls. On an object WAL, storing
// it at every turn would cost more than it is worth.
const (
	idleRequests = 10_000
	idleBytes    = 1 << 20
	longPollMs   = 1000 // a request that took this long was waiting for messages
)

// pace decides at which turns the meter writes: at once after real use, and otherwise as often as storage is sampled.
type pace struct {
	urgent          bool
	turns           int
	requests, bytes uint64
}

func (p *pace) count(c usage.Counts) {
	p.requests += c.Requests
	p.bytes += c.BytesIn + c.BytesOut
	p.urgent = p.urgent || p.requests >= idleRequests || p.bytes >= idleBytes || c.StoredByteSeconds > 0
}

// charge counts usage in an hour. m.mu is held.
func (m *Meter) charge(hour usage.Hour, tenant string, c usage.Counts) {
	m.ledger.Add(hour, tenant, c)
	m.pace.count(c)
}

// takeTurn reports whether to write now.
func (m *Meter) takeTurn() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.pace.turns++
	if !m.pace.urgent && m.pace.turns < writesPerSample {
		return false
	}
	m.pace = pace{urgent: m.ledger.Writing()} // nothing can be taken before that write ends
	return true
}
