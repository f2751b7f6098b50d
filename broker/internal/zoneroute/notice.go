package zoneroute

import (
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// librdkafka and franz-go close their connection to a broker as soon as they learn another address for it. Without
// idempotence, they then send again what the broker has appended but not yet acknowledged. So a change that replaces
// working addresses takes effect only after a notice, during which those producers' requests in flight can finish and
// the targets append no new ones (rule 101).

// minNotice allows for a write to the WAL, and for brokers that learn of a change at different times.
const minNotice = 2 * time.Second

// change is a table that waits for its notice to end.
type change struct {
	table *table
	due   host.Time
}

// notice grows with the time between two writes of an object WAL, which the relay's interval follows.
func (r *Router) notice() time.Duration { return minNotice + 2*r.pace().Interval }

// dueAt returns when next may replace the table in effect.
func (r *Router) dueAt(next *table) host.Time {
	current, pending := r.table.Load(), r.pending.Load()
	switch {
	case current.hasAddressesOf(next):
		return 0
	case pending != nil && pending.table.hasAddressesOf(next):
		return pending.due
	}
	return r.h.Now().Add(r.notice())
}

// withoutBroken returns t without the routes that next shows to be broken, and whether there may be any: those of a
// lost broker, and those that their entry has declined. They end without notice. All other addresses stay, so direct is
// not computed again.
func (t *table) withoutBroken(next *table) (rest table, changed bool) {
	rest = *t
	rest.members = nil
	rest.byEpoch = map[int64]*member{}
	for _, m := range t.members {
		now := next.byEpoch[m.Epoch]
		if now == nil {
			changed = true
			continue
		}
		kept := *m
		kept.routes = slices.DeleteFunc(slices.Clone(m.routes), func(r route) bool {
			entry := next.byEpoch[r.Entry]
			return entry != nil && slices.Contains(entry.Declined, m.Epoch)
		})
		changed = changed || len(kept.routes) < len(m.routes)
		rest.add(&kept)
	}
	return rest, changed
}

// hasAddressesOf reports whether every client would keep its addresses if next replaced t.
func (t *table) hasAddressesOf(next *table) bool {
	for _, zone := range next.zones() {
		for _, target := range next.members {
			_, before := t.entryFor(t.byEpoch[target.Epoch], zone)
			_, after := next.entryFor(target, zone)
			if before != after {
				return false
			}
		}
		if t.prefersDirect(zone) != next.prefersDirect(zone) {
			return false
		}
	}
	return true
}

// routeTo returns the route by which a client reaches the broker with an epoch, or the zero route for its direct
// address. mayBypass says that the client follows prefersDirect.
func (t *table) routeTo(epoch int64, clientZone string, mayBypass bool) route {
	if mayBypass && t.prefersDirect(clientZone) {
		return route{}
	}
	_, via := t.entryFor(t.byEpoch[epoch], clientZone)
	return via
}

// AddressChangesAt returns when a client will be given another address for this broker, or 0 if that is not planned.
// mayBypass says that the client gets direct addresses while PrefersDirect is true.
func (r *Router) AddressChangesAt(clientZone string, mayBypass bool) host.Time {
	pending := r.pending.Load()
	if pending == nil {
		return 0
	}
	self := r.Member.Epoch
	if pending.table.routeTo(self, clientZone, mayBypass) == r.table.Load().routeTo(self, clientZone, mayBypass) {
		return 0
	}
	return pending.due
}

// latest returns the table of the newest metadata, which may not be in effect yet.
func (r *Router) latest() *table {
	if pending := r.pending.Load(); pending != nil {
		return pending.table
	}
	return r.table.Load()
}
