package group

import (
	"bytes"
	"slices"
)

// What members bring with their joins is kept as long as they are there, although most of it is never stored: a client
// may name many protocols, and come back as somebody else. So it is counted, for all groups of the coordinator.

const (
	memberCost   = 256 // what a member or a promised id takes in memory besides its bytes, about
	protocolCost = 64  // and each protocol of a member
)

// liveLimit bounds what all members take in memory. Clients name two protocols as a rule, of which one is stored.
func (r *room) liveLimit() int { return 2 * r.cfg.MaxState }

// weight is what m takes in memory, about.
func (g *machine) weight(m *member, protocolType string) int {
	n := memberCost + len(g.id) + len(protocolType) + len(m.id) + len(m.instance) + len(m.clientID) + len(m.clientHost)
	for _, p := range m.protocols {
		n += protocolCost + len(p.Name) + len(p.Metadata)
	}
	return n
}

// weigh counts m as it is now.
func (g *machine) weigh(m *member) {
	g.room.live -= m.weight
	m.weight = g.weight(m, g.protocolType)
	g.room.live += m.weight
}

// update takes over what m says of itself in e. Its bytes are copied: they lie in a whole request, which would stay as
// long as the member.
func (g *machine) update(m *member, e Join) {
	m.clientID, m.clientHost = e.ClientID, e.ClientHost
	m.session, m.rebalance = e.SessionTimeout, e.RebalanceTimeout
	if !m.matches(e.Protocols) {
		m.protocols = slices.Clone(e.Protocols)
		for i := range m.protocols {
			m.protocols[i].Metadata = bytes.Clone(m.protocols[i].Metadata)
		}
	}
	g.weigh(m)
}

// affords says whether there is memory for who joins with e. A part is left to members who are there: they come back
// with a little more.
func (g *machine) affords(e Join) bool {
	next := &member{id: e.FreshID, instance: e.InstanceID, clientID: e.ClientID, clientHost: e.ClientHost,
		protocols: e.Protocols}
	more := g.weight(next, e.ProtocolType)
	if m := g.present(e); m != nil {
		more -= m.weight
		return more <= 0 || g.room.live+more <= g.room.liveLimit() && more <= g.room.freeForGrowth
	}
	return g.room.live+more <= g.room.liveLimit()/4*3 && more <= g.room.freeForGrowth
}

// promiseTo keeps a member id for the client that it was given to.
func (g *machine) promiseTo(p promise) {
	g.promised = append(g.promised, p)
	g.room.live += g.promiseWeight(p)
}

// unpromise forgets the ids that gone names, and reports whether there were any.
func (g *machine) unpromise(gone func(promise) bool) bool {
	n := len(g.promised)
	g.promised = slices.DeleteFunc(g.promised, func(p promise) bool {
		if !gone(p) {
			return false
		}
		g.room.live -= g.promiseWeight(p)
		return true
	})
	return len(g.promised) < n
}

func (g *machine) promiseWeight(p promise) int { return memberCost + len(g.id) + len(p.id) }
