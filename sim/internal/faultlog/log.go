package faultlog

import (
	"iter"
	"slices"
	"time"

	"github.com/weirmq/weir/host"
)

// lossLasts is for how long a fault of a machine that never returns concerns the others. A connection that carries
// nothing breaks after 15 s, and its broker's lease runs out after that.
const lossLasts = 20 * time.Second

// delayTolerated is below every timeout of a node, of which that of an election is the shortest.
const delayTolerated = 300 * time.Millisecond

// Log holds the faults of a run, in the order in which they began. The zero value is empty.
type Log struct {
	// Lost reports whether a machine is down or cut off for good. It may be nil.
	Lost func(machine string) bool

	faults  []Fault
	ongoing []int // indexes into faults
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

// EndLink ends the faults of one direction of a link.
func (l *Log) EndLink(from, to string, now host.Time) {
	l.end(now, func(f *Fault) bool { return f.Machine == from && f.Peer == to })
}

// Set makes machines the only ones with an ongoing fault of a kind.
func (l *Log) Set(kind Kind, name string, machines []string, now host.Time) {
	for _, i := range slices.Clone(l.ongoing) {
		if f := l.faults[i]; f.Kind == kind && !slices.Contains(machines, f.Machine) {
			l.End(kind, f.Machine, now)
		}
	}
	for _, machine := range machines {
		l.Begin(kind, name, machine, now)
	}
}

// Heal ends the steps that last for a time, as sim.World.Calm does.
func (l *Log) Heal(now host.Time) { l.end(now, func(f *Fault) bool { return f.window }) }

// AddLasting is Add for a fault that Heal does not end.
func (l *Log) AddLasting(f Fault) {
	f.window = false
	if f.delay {
		f.Kind = Tail
	}
	l.Add(f)
}

func (l *Log) end(now host.Time, ends func(*Fault) bool) {
	for i := range l.faults {
		if f := &l.faults[i]; f.Until > now && ends(f) {
			f.Until = now
		}
	}
	l.ongoing = slices.DeleteFunc(l.ongoing, func(i int) bool { return l.faults[i].Until != Ongoing })
}

// Affecting yields the faults of some kinds on any machine, newest first, as they affect one machine: the loss of
// another one ends when the cluster has had time to notice it. machine may be "".
func (l *Log) Affecting(machine string, kinds Kind) iter.Seq[Fault] {
	return func(yield func(Fault) bool) {
		for _, f := range slices.Backward(l.faults) {
			if f.Kind&kinds == 0 {
				continue
			}
			if f.Kind != Recovery && f.Until.Sub(f.From) > lossLasts && l.onOtherLost(f, machine) {
				f.Until = f.From.Add(lossLasts)
			}
			if f.feltUntil != 0 {
				f.Until = min(f.Until, f.feltUntil)
			}
			if !yield(f) {
				return
			}
		}
	}
}

func (l *Log) onOtherLost(f Fault, machine string) bool {
	if l.Lost == nil || f.Until.Sub(f.From) < time.Hour { // it ends within the run, whatever became of the machine later
		return false
	}
	lost := func(name string) bool { return name != "" && l.Lost(name) }
	return (lost(f.Machine) || lost(f.Peer)) && (!lost(machine) || !f.Touches(machine))
}

// Has reports whether a fault of some kinds has touched a machine at or after a time.
func (l *Log) Has(kinds Kind, machine string, since host.Time) bool {
	return slices.ContainsFunc(l.faults, func(f Fault) bool {
		return f.Kind&kinds != 0 && f.Until >= since && f.Touches(machine)
	})
}

// Cause returns a fault that affects a machine and that matches accepts. Mere delays count only once they add up to
// delayTolerated.
func (l *Log) Cause(machine string, kinds Kind, matches func(Fault) bool) (cause Fault, found bool) {
	var delayed time.Duration
	for f := range l.Affecting(machine, kinds) {
		if !matches(f) {
			continue
		}
		delayed += f.Until.Sub(f.From)
		if !f.delay || delayed >= delayTolerated {
			return f, true
		}
	}
	return Fault{}, false
}

// Last returns the fault that ends last, of those that affect a machine and that matches accepts. matches may be nil.
// Without one, it returns a Fault that ended at 0.
func (l *Log) Last(machine string, kinds Kind, matches func(Fault) bool) Fault {
	last := Fault{Name: "none"}
	for f := range l.Affecting(machine, kinds) {
		if f.Until > last.Until && (matches == nil || matches(f)) {
			last = f
		}
	}
	return last
}
