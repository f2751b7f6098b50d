package zoneroute

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/zone"
)

// metadataAgeMax is the longest that common clients keep their metadata. A client that connects directly when a route
// is older than that has not been told of the route, as happens when its first connection passes through source NAT. If
// it were disconnected, it would only connect directly again.
const metadataAgeMax = 10 * time.Minute

// Routes reports whether a listener is the routed one. r may be nil.
func (r *Router) Routes(listener string) bool { return r != nil && listener == r.listener.Name }

// ShouldReroute reports whether a client that made a direct connection at the time connected would now be given the
// address of an entry, the broker in its own zone that tunnels to this one.
func (r *Router) ShouldReroute(clientZone string, connected host.Time) bool {
	t := r.table.Load()
	since, routed := t.routedSince[clientZone]
	return routed && connected.Sub(max(since, t.lightUntil)) < metadataAgeMax
}

// IsRouted reports whether a zone has an entry for this broker.
func (r *Router) IsRouted(clientZone string) bool {
	_, routed := r.table.Load().routedSince[clientZone]
	return routed
}

// routedSince computes table.routedSince for the next table. The result is empty while some broker takes no part in
// routing, and so gives out only direct addresses.
func (r *Router) routedSince(next *table) map[string]host.Time {
	self := next.byEpoch[r.Member.Epoch]
	if self == nil || next.absent != "" {
		return nil
	}
	previous, since := r.table.Load().routedSince, map[string]host.Time{}
	for _, via := range self.routes {
		if entry := next.byEpoch[via.Entry]; entry != nil {
			since[entry.zone] = cmp.Or(previous[entry.zone], r.h.Now())
		}
	}
	return since
}

// lightUntil computes table.lightUntil for the next table.
func (r *Router) lightUntil(next *table) host.Time {
	previous := r.table.Load()
	if previous.isLight() && !next.isLight() {
		return r.h.Now()
	}
	return previous.lightUntil
}

// Rewrite gives brokers the addresses at which the clients of a zone reach them.
func (r *Router) Rewrite(brokers []session.Endpoint, clientZone string) {
	t := r.table.Load()
	for i := range brokers {
		b := &brokers[i]
		if entry, via := t.entryFor(t.member(b.ID), clientZone); entry != nil && entry.Listener == r.listener.Name {
			b.Host, b.Port = entry.host, via.Port
		}
	}
}

// HasOneEntry reports whether a zone has a single broker, and that is the entry for some other.
func (r *Router) HasOneEntry(clientZone string) bool { return r.table.Load().hasOneEntry(clientZone) }

func (t *table) hasOneEntry(clientZone string) bool {
	brokers, routed := 0, false
	for _, m := range t.members {
		if m.zone == clientZone {
			brokers++
		} else if entry, _ := t.entryFor(m, clientZone); entry != nil {
			routed = true
		}
	}
	return brokers == 1 && routed
}

// PrefersDirect reports whether a zone's routes save nothing and all depend on one machine.
func (r *Router) PrefersDirect(clientZone string) bool {
	return r.table.Load().prefersDirect(clientZone)
}

func (t *table) prefersDirect(clientZone string) bool { return slices.Contains(t.direct, clientZone) }

// Fallbacks returns an extra endpoint for each broker outside the client's zone, sorted by id. It has a second broker
// id and a direct address, whatever the routes are. Without these endpoints, a client that loses all brokers of its
// zone would know no address that responds.
func (r *Router) Fallbacks(clientZone string) (list []session.Endpoint) {
	for _, m := range r.table.Load().members {
		if m.zone != clientZone && m.Listener == r.listener.Name && m.ID < zone.FallbackIDBase {
			list = append(list,
				session.Endpoint{ID: zone.FallbackIDBase + m.ID, Host: m.host, Port: m.FirstPort, Rack: &m.zone})
		}
	}
	return list
}
