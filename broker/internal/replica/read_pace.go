package replica

import (
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore/bandwidth"
	"github.com/weirmq/weir/wal/stream"
)

// buggifiedResponseBytes makes the small responses of a simulation wait as large ones do.
const buggifiedResponseBytes = 1 << 20

// Pace is the pacing state of one client connection. Pacing limits the bandwidth of consumers that read a backlog, so
// that they do not slow down producers. One task uses it at a time.
type Pace struct {
	h     host.Host
	pacer *bandwidth.Pacer
	flow  bandwidth.Flow
	// produced has each partition's count of produced bytes as of its latest response. Only a consumer that is behind
	// active producers keeps it.
	produced map[stream.ID]uint64
}

// NewPace returns the state for a new connection.
func (ps *Partitions) NewPace() Pace { return Pace{h: ps.h, pacer: &ps.storage.Bandwidth().Pacer} }

// ResumeAt returns when the connection's next fetch may begin.
func (p *Pace) ResumeAt() host.Time { return p.pacer.ResumeAt(&p.flow, p.h.Now()) }

// Waited records that the connection has waited d for ResumeAt.
func (p *Pace) Waited(d time.Duration) { p.pacer.Waited(d) }

// Budget returns how many bytes a response for so many partitions may have now.
func (p *Pace) Budget(partitions int) int { return p.pacer.Budget(&p.flow, p.h.Now(), partitions) }

// sent reports to the pacer the response that the latest pass of f has built, with so many bytes of records.
func (p *Pace) sent(f *Fetch, bytes int) {
	if !f.canWatch() && bytes == 0 { // such a response says nothing about the consumer's position
		return
	}
	now := p.h.Now()
	response := bandwidth.Response{Bytes: int64(bytes), CaughtUp: !f.truncated && !f.missed}
	if response.CaughtUp || !p.pacer.Active(now) {
		p.produced = nil
	} else {
		response.Inflow = p.inflow(f.parts)
		if bytes > 0 && host.Buggify(p.h, "broker.fetch.paced") {
			response.Bytes += buggifiedResponseBytes
		}
	}
	p.pacer.Sent(&p.flow, now, response)
}

// inflow returns how many bytes were produced to parts since each was last in a response.
func (p *Pace) inflow(parts []partitionRead) (bytes int64) {
	if p.produced == nil {
		p.produced = map[stream.ID]uint64{}
	}
	for _, part := range parts {
		before, known := p.produced[part.p.ID]
		produced := part.p.traffic.in.Load()
		if known && produced > before { // the count restarts when a partition reopens
			bytes += int64(produced - before)
		}
		if !known || produced != before {
			p.produced[part.p.ID] = produced
		}
	}
	return bytes
}

// paceLoad is called by the consumer's stream.Reader when it extends its read-ahead by so many bytes. It returns when
// the Reader may extend it again.
func (c *Consumer) paceLoad(bytes int64) host.Time {
	h := c.ps.h
	if host.Buggify(h, "broker.fetch.paced") {
		bytes += buggifiedResponseBytes
	}
	return c.ps.storage.Bandwidth().Pacer.Load(h.Now(), bytes)
}
