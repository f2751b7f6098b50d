package lease

import (
	"slices"
	"time"

	"github.com/weirmq/weir/host"
)

const (
	// readLeases is how many read leases fit into a lease.
	readLeases = 15
	// refusalPause is for how many leases after an early fence the same broker gets no other. A port that flaps would
	// otherwise cause a failover each time.
	refusalPause = 100
)

// ReadLease is the first part of each lease. A broker whose store fences its WAL needs it for responses that no write
// confirms, and the controller leader waits only for it when that broker's port refuses connections (rule 120).
func (c Config) ReadLease() time.Duration { return c.Length / readLeases }

// earlyFence is a fence that did not wait for a whole lease.
type earlyFence struct {
	broker int32
	at     host.Time
}

// Refused lets an epoch fall due when its read lease has run out, unless a heartbeat arrives first. The caller has seen
// the broker's port refuse a connection, and has checked that the store alone fences its WALs.
func (g *Grants) Refused(e Epoch) {
	if i, known := g.find(e); known {
		g.live[i].refused = true
	}
}

// DecidedEarly reports whether Due has decided an epoch before its lease had run out.
func (g *Grants) DecidedEarly(e Epoch) bool {
	i, known := g.find(e)
	return known && g.live[i].early
}

// dueAt is the first time at which an epoch may be fenced.
func (g *Grants) dueAt(e *granted) host.Time {
	if !e.refused {
		return g.ends(e)
	}
	read := g.cfg.ReadLease()
	margin := read / 10
	readEnds := later(e.last, g.began).Add(read + margin + e.still)
	return min(g.ends(e), max(readEnds, g.pausedUntil(e.epoch.Broker)))
}

// pausedUntil is the first time at which a broker may be fenced early. All early fences are a lease apart, so that a
// firewall at the leader cannot fence every broker at once.
func (g *Grants) pausedUntil(broker int32) (until host.Time) {
	for _, f := range g.early {
		until = later(until, f.at.Add(g.cfg.Length))
		if f.broker == broker {
			until = later(until, f.at.Add(refusalPause*g.cfg.Length))
		}
	}
	return until
}

func (g *Grants) noteEarlyFence(broker int32, now host.Time) {
	g.early = slices.DeleteFunc(g.early, func(f earlyFence) bool { return now >= f.at.Add(refusalPause*g.cfg.Length) })
	g.early = append(g.early, earlyFence{broker, now})
}

// HeldForReads reports whether no other broker can have taken over by a moment, which may be past. That is so if the
// last granted heartbeat was sent after that moment, or less than a read lease before it.
func (h *Holder) HeldForReads(at host.Time, wall time.Time) bool {
	read := h.cfg.ReadLease()
	return h.until != 0 && at < h.until.Add(read-h.cfg.Length) && wall.Sub(h.sentAt) < read
}
