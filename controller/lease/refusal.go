package lease

import (
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// readLeases is how many read leases fit into a lease.
	readLeases = 15
	// refusalPause is for how many leases after a fence the same broker is not fenced early. A port that flaps would
	// otherwise cause a failover each time.
	refusalPause = 100
)

// ReadLease is the first part of each lease. A broker whose store fences its WAL needs it for responses that no write
// confirms, and the controller leader waits only for it when that broker is presumed dead (rule 120).
func (c Config) ReadLease() time.Duration { return c.Length / readLeases }

// Refused lets an epoch fall due now, if its read lease has run out and none of its heartbeats waits. The caller
// presumes the broker dead, and has checked that the store alone fences its WALs.
func (g *Grants) Refused(e Epoch, now host.Time) {
	i, known := g.find(e)
	waits := slices.ContainsFunc(g.asks, func(a ask) bool { return a.epoch == e })
	if !known || waits || now < g.pausedUntil[e.Broker] {
		return
	}
	read := g.cfg.ReadLease()
	margin := read / 10
	live := &g.live[i]
	if !live.decided && now >= later(live.last, g.began).Add(read+margin+live.still) {
		live.early = true
	}
}

// FenceApplied starts a broker's pause between early fences. Every member calls it, whether it leads or not, so that a
// new leader knows the pause too. age is how long ago the fence was proposed, which is long when a log is replayed.
func (g *Grants) FenceApplied(broker int32, age time.Duration, now host.Time) {
	for _, id := range slices.Sorted(maps.Keys(g.pausedUntil)) {
		if now >= g.pausedUntil[id] {
			delete(g.pausedUntil, id)
		}
	}
	left := refusalPause*g.cfg.Length - max(age, 0)
	if left > 0 {
		g.pausedUntil[broker] = now.Add(left)
	}
}

// DecidedEarly reports whether an epoch has fallen due by Refused.
func (g *Grants) DecidedEarly(e Epoch) bool {
	i, known := g.find(e)
	return known && g.live[i].early
}

// HeldForReads reports whether no other broker can have taken over by a moment, which may be past. That is so if the
// last granted heartbeat was sent after that moment, or less than a read lease before it.
func (h *Holder) HeldForReads(at host.Time, wall time.Time) bool {
	read := h.cfg.ReadLease()
	return h.until != 0 && at < h.until.Add(read-h.cfg.Length) && wall.Sub(h.sentAt) < read
}
