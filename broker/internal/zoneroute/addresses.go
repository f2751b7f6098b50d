package zoneroute

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/zone"
)

// Routes reports whether a listener is the routed one. r may be nil.
func (r *Router) Routes(listener string) bool { return r != nil && listener == r.listener.Name }

// HasEntry reports whether the clients of a zone are given an entry's address for this broker.
func (r *Router) HasEntry(clientZone string) bool {
	t := r.table.Load()
	entry, _ := t.entryFor(t.byEpoch[r.Member.Epoch], clientZone)
	return entry != nil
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

// Fallbacks returns a direct address in each zone that the clients of a zone reach through entries. Without one, a
// client that loses all brokers of its zone would know no address that responds.
func (r *Router) Fallbacks(clientZone string) (list []session.Endpoint) {
	t := r.table.Load()
	for _, m := range t.members {
		entry, _ := t.entryFor(m, clientZone)
		listed := slices.ContainsFunc(list, func(e session.Endpoint) bool { return *e.Rack == m.zone })
		if entry != nil && !listed && !m.draining && m.Listener == r.listener.Name && m.ID < zone.FallbackIDBase {
			list = append(list,
				session.Endpoint{ID: zone.FallbackIDBase + m.ID, Host: m.host, Port: m.FirstPort, Rack: &m.zone})
		}
	}
	return list
}
