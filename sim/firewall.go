package sim

import (
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
)

// DropDials puts a firewall before the machine until World.Heal: it ignores the dials of another machine, and resets
// the connections that that one has opened. Those that it opens itself work in both directions.
func (m *Machine) DropDials(from string) {
	w := m.w
	l := w.link(from, m.name)
	if l.noDials {
		return
	}
	l.noDials = true
	disturbed(w, fault.CutOneWay, from+">"+m.name, never.Sub(0))
	w.note(KindNet, hashString(from), m.id, 6)
	m.resetAccepted(from)
}

// RefuseDials is DropDials with a firewall that refuses each dial, as if the process had died, and that lasts for d.
func (m *Machine) RefuseDials(from string, d time.Duration) {
	w := m.w
	l := w.link(from, m.name)
	l.refusesUntil = max(l.refusesUntil, w.now.Add(d))
	disturbed(w, fault.CutOneWay, from+">"+m.name, d)
	w.note(KindNet, hashString(from), m.id, 7)
	m.resetAccepted(from)
}

// RejectOwnDials has the machine's own firewall refuse its dials to another one for d. The other one refuses nothing.
func (m *Machine) RejectOwnDials(to *Machine, d time.Duration) {
	w := m.w
	l := w.link(m.name, to.name)
	l.rejectsUntil = max(l.rejectsUntil, w.now.Add(d))
	disturbed(w, fault.CutOneWay, m.name+">"+to.name, d)
	w.note(KindNet, hashString(m.name), to.id, 7)
	to.resetAccepted(m.name)
}

// RefusedAt is when the machine last refused a dial, for whatever reason, or 0.
func (m *Machine) RefusedAt() host.Time { return m.refusedAt }

func (m *Machine) resetAccepted(from string) {
	if !m.Alive() {
		return
	}
	for _, e := range slices.Clone(m.inc.ends) {
		if !e.dialed && e.err == nil && e.out.to == from {
			e.reset()
		}
	}
}
