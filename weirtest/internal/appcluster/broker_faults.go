package appcluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

const (
	// spotNotice is the warning that EC2 gives, and noticeDrain the default of --notice-drain.
	spotNotice  = 2 * time.Minute
	noticeDrain = 100 * time.Second
	// shortNotice ends the machine in the middle of its drain.
	shortNotice = 100 * time.Millisecond
	// A slow broker runs for slowTurn between pauses of up to slowPause. That is short enough to keep its lease.
	slowTurn  = 10 * time.Millisecond
	slowPause = time.Second
)

// strikeCluster carries out a fault of a broker, a partition or the store. target has received the request.
func (in *Injector) strikeCluster(f appfault.Fault, target *member) {
	rng := f.Rand()
	// The broker that a client talks to need not be the one that holds its partition or its session.
	if rng.IntN(3) == 0 && !f.IsAimed {
		target = in.cluster.brokers[rng.IntN(len(in.cluster.brokers))]
	}
	if f.Kind == appfault.Move {
		in.move(f, target, rng)
		return
	}
	if f.Kind != appfault.StoreOutage && !target.isUndisturbed() {
		return
	}
	o, hasBegun := in.begin(f, in.servers)
	switch {
	case !hasBegun:
	case f.Kind == appfault.StoreOutage:
		in.stopStore(o)
	case f.Kind == appfault.Crash:
		in.OnFault(f, fmt.Sprintf("%s crashes, and restarts after %v", target, o.Lasts))
		target.crash()
		in.restart(o, target)
	case f.Kind == appfault.SilentLoss:
		in.OnFault(f, fmt.Sprintf("the machine of %s disappears without a reset, and is replaced after %v", target, o.Lasts))
		in.takeAway(target)
		in.replace(o, target)
	case f.Kind == appfault.SpotRelease:
		in.release(o, target, rng)
	case f.Kind == appfault.Pause:
		in.OnFault(f, fmt.Sprintf("%s stands still for %v", target, o.Lasts))
		in.slowDown(o, target, o.Lasts)
	case f.Kind == appfault.SlowBroker:
		pause := slowPause * time.Duration(2+rng.IntN(9)) / 10
		in.OnFault(f, fmt.Sprintf("%s is slow for %v: it stands still for %v at a time", target, o.Lasts, pause))
		in.slowDown(o, target, pause)
	}
}

func (m *member) isUndisturbed() bool { return m.up != nil && !m.isSlowed }

func (in *Injector) stopStore(o outage) {
	world := in.cluster.World
	in.OnFault(o.Fault, fmt.Sprintf("the object store does not respond for %v", o.Lasts))
	world.Inject(fault.Step{Kind: fault.StoreOutage, Target: sim.StoreNode, For: o.Lasts})
	in.cluster.outagesEnd = max(in.cluster.outagesEnd, world.Now().Add(o.Lasts+1))
	in.after(o.Lasts+1, o.end)
}

// slowDown pauses a broker again and again, until the outage is over.
func (in *Injector) slowDown(o outage, m *member, pause time.Duration) {
	m.isSlowed = o.Lasts > 0
	if !m.isSlowed {
		o.end()
		return
	}
	pause = min(pause, o.Lasts)
	m.Pause(pause)
	o.Lasts -= pause + slowTurn
	in.after(pause+slowTurn, func() { in.slowDown(o, m, pause) })
}

// crash ends a broker's process. Its machine refuses connections.
func (m *member) crash() {
	m.up = nil
	m.Kill()
	m.Boot(nil)
}

// restart starts a broker again on its machine, at the end of an outage.
func (in *Injector) restart(o outage, m *member) {
	in.after(o.Lasts, func() {
		in.cluster.boot(m, func() {
			in.cluster.cfg.Note(fmt.Sprintf("%s serves again", m))
			o.end()
		})
	})
}

// takeAway ends a broker's machine.
func (in *Injector) takeAway(m *member) {
	if in.WithoutSilence {
		m.crash()
		return
	}
	m.up = nil
	m.Vanish()
}

// replace starts another broker in the place of one that is gone, at the end of an outage.
func (in *Injector) replace(o outage, m *member) {
	if in.StableAddresses {
		in.restart(o, m)
		return
	}
	in.after(o.Lasts, func() {
		successor := in.cluster.newBroker(m.place)
		in.cluster.boot(successor, func() {
			in.cluster.cfg.Note(fmt.Sprintf("%s serves in the place of %s, at a new address", successor, m))
			o.end()
		})
	})
}

// release has a broker drain and exit, and takes its machine away when the notice ends.
func (in *Injector) release(o outage, m *member, rng *rand.Rand) {
	notice := spotNotice
	if rng.IntN(3) == 0 {
		notice = shortNotice
	}
	in.OnFault(o.Fault, fmt.Sprintf("%s gets a spot termination notice of %v", m, notice))
	up := m.up
	m.up = nil
	m.noticedAt = in.cluster.World.Now()
	hasEnded := false
	end := func(how string) {
		hasEnded = true
		in.cluster.cfg.Note(fmt.Sprintf("%s %s, and is replaced after %v", m, how, o.Lasts))
		in.replace(o, m)
	}
	in.after(notice, func() {
		if hasEnded && in.StableAddresses { // the replacement has this machine's name by now
			return
		}
		in.takeAway(m)
		if !hasEnded {
			end("loses its machine before its drain is complete")
		}
	})
	m.Host().Go(nil, "notice", func(sc *host.Scope) {
		err := up.Leave(sc, noticeDrain)
		if sc.Err() == nil && !hasEnded {
			in.cluster.judgeExit(m, err)
		}
		in.after(0, func() {
			if !hasEnded {
				m.crash()
				end("has exited")
			}
		})
	})
}

// move reassigns a partition, if possible one of the given broker's, as the balancer or an operator does.
func (in *Injector) move(f appfault.Fault, from *member, rng *rand.Rand) {
	if in.stopped || in.isMoving {
		return
	}
	c := in.cluster
	candidates := slices.DeleteFunc(c.partitions(), func(p partition) bool { return !p.Owned })
	isElsewhere := func(p partition) bool { return p.Owner != from.cfg.NodeID }
	if own := slices.DeleteFunc(slices.Clone(candidates), isElsewhere); len(own) > 0 {
		candidates = own
	}
	// An internal topic has many partitions, most of which an application never uses.
	if used := slices.DeleteFunc(slices.Clone(candidates), partition.isInternal); len(used) > 0 && rng.IntN(4) > 0 {
		candidates = used
	}
	if len(candidates) == 0 {
		return
	}
	p := candidates[rng.IntN(len(candidates))]
	others := slices.DeleteFunc(slices.Clone(c.brokers), func(m *member) bool {
		return !m.isUndisturbed() || m.cfg.NodeID == p.Owner
	})
	if len(others) == 0 {
		return
	}
	to := others[rng.IntN(len(others))]
	in.isMoving = true
	c.controller.Host().Go(nil, "operator", func(sc *host.Scope) {
		defer func() { in.isMoving = false }()
		move := &metadatapb.BeginMove{Stream: p.Stream, LeaderEpoch: p.LeaderEpoch, To: &to.cfg.NodeID}
		result, err := c.controller.up.Metadata().Propose(sc, metadata.NewCommand(move))
		if err == nil && result.GetRefusal() == metadatapb.Refusal_REFUSAL_NONE {
			in.OnFault(f, fmt.Sprintf("partition %s moves from broker%d to %s", p, p.Owner, to))
		}
	})
}
