package sim

import (
	"slices"

	"github.com/weirmq/weir/fault"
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
	if !m.Alive() {
		return
	}
	for _, e := range slices.Clone(m.inc.ends) {
		if !e.dialed && e.err == nil && e.out.to == from {
			e.reset()
		}
	}
}
