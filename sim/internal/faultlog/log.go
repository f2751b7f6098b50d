package faultlog

import (
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// lastingMax is how much of a fault that never heals is recorded. The calls that it has caught in flight have given up
// by then, and the cluster has fenced the node or routes around the link.
const lastingMax = time.Minute

// Log holds the faults of a run, in the order in which they began. The zero value is empty.
type Log struct {
	// Standalone is the machine that leads every partition. In a cluster it is empty, and Observe finds the leaders.
	Standalone string
	// Clients are the machines that run no node. Their faults and links interrupt no broker.
	Clients []string

	faults  []Fault
	ongoing []int // indexes into faults
	leaders
}

// Add records a fault, unless its Kind is 0.
func (l *Log) Add(f Fault) {
	if f.Kind == 0 {
		return
	}
	if f.Until == Ongoing {
		l.ongoing = append(l.ongoing, len(l.faults))
	}
	l.faults = append(l.faults, f)
}

// AddLasting is Add for a fault that Heal does not end.
func (l *Log) AddLasting(f Fault) {
	f.window = false
	f.Until = min(f.Until, f.From.Add(lastingMax))
	l.Add(f)
}

// Begin records a fault that lasts until End, unless the machine has one of that kind already.
func (l *Log) Begin(kind Kind, name, machine string, now host.Time) {
	begun := slices.ContainsFunc(l.ongoing, func(i int) bool {
		return l.faults[i].Kind == kind && l.faults[i].Machine == machine
	})
	if !begun {
		l.Add(Fault{Kind: kind, Name: name, Machine: machine, From: now, Until: Ongoing})
	}
}

// End ends the faults of some kinds on a machine, including those that were to last longer.
func (l *Log) End(kinds Kind, machine string, now host.Time) {
	l.end(now, func(f *Fault) bool { return f.Kind&kinds != 0 && f.Machine == machine })
}

// Heal ends the steps that last for a time, as sim.World.Calm does.
func (l *Log) Heal(now host.Time) { l.end(now, func(f *Fault) bool { return f.window }) }

func (l *Log) end(now host.Time, ends func(*Fault) bool) {
	for i := range l.faults {
		if f := &l.faults[i]; f.Until > now && ends(f) {
			f.Until = now
		}
	}
	l.ongoing = slices.DeleteFunc(l.ongoing, func(i int) bool { return l.faults[i].Until != Ongoing })
}

// Has reports whether a fault of some kinds has touched a machine at or after a time.
func (l *Log) Has(kinds Kind, machine string, since host.Time) bool {
	return slices.ContainsFunc(l.faults, func(f Fault) bool {
		return f.Kind&kinds != 0 && f.Until >= since && f.Touches(machine)
	})
}
