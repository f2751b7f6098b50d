package appcluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/weirtest/internal/bridge"
)

const (
	// spotNotice is the warning that EC2 gives, and noticeDrain the default of --notice-drain.
	spotNotice  = 2 * time.Minute
	noticeDrain = 100 * time.Second
	// shortNotice ends the machine in the middle of its drain.
	shortNotice = 100 * time.Millisecond
)

// Injector carries out a plan.
type Injector struct {
	cluster   *Cluster
	plan      []Fault // that have not been set off
	requests  int
	stopped   bool
	proposals int // of moves, which are under way
	// onFault is told of each fault that happens. One that finds no target does not.
	onFault func(f Fault, text string)
}

// Inject returns an Injector that counts requests from now on.
func (c *Cluster) Inject(plan []Fault, onFault func(f Fault, text string)) *Injector {
	return &Injector{cluster: c, plan: plan, onFault: onFault}
}

// Stop prevents further faults. Those that have happened run their course.
func (in *Injector) Stop() { in.stopped = true }

// HasHealed reports whether the faults that have happened are over.
func (in *Injector) HasHealed() bool {
	return in.proposals == 0 && in.cluster.World.Now() >= in.cluster.outagesEnd && in.cluster.IsWhole()
}

// CountRequest sets off the faults that wait for the request that the application is about to send.
func (in *Injector) CountRequest(link *bridge.Link) {
	in.requests++
	for len(in.plan) > 0 && in.plan[0].Request <= in.requests {
		f := in.plan[0]
		in.plan = in.plan[1:]
		target := in.cluster.brokerAt(link.Addr())
		if f.Kind == LostResponse {
			link.LoseResponse(func() bool { return in.loseResponse(f, target, link) })
			continue
		}
		in.cluster.World.After(host.Time(f.Delay), func() { in.strike(f, target) })
	}
}

func (in *Injector) loseResponse(f Fault, from *member, link *bridge.Link) bool {
	if !in.stopped {
		in.onFault(f, fmt.Sprintf("a response from %s to %s is lost, and the connection resets", from, link.ClientName()))
	}
	return !in.stopped
}

func (in *Injector) strike(f Fault, target *member) {
	rng := rand.New(rand.NewPCG(f.Choice, 0))
	// The broker that a client talks to need not be the one that holds its partition or its session.
	if rng.IntN(3) == 0 {
		target = in.cluster.brokers[rng.IntN(len(in.cluster.brokers))]
	}
	switch {
	case in.stopped:
	case f.Kind == StoreOutage:
		in.stopStore(f)
	case f.Kind == Move:
		in.move(f, target, rng)
	case target.up == nil:
	case f.Kind == Crash:
		in.onFault(f, fmt.Sprintf("%s crashes, and restarts after %v", target, f.Lasts))
		in.crash(target, f.Lasts)
	case f.Kind == SpotRelease:
		in.release(f, target, rng)
	}
}

func (in *Injector) stopStore(f Fault) {
	world := in.cluster.World
	in.onFault(f, fmt.Sprintf("the object store does not respond for %v", f.Lasts))
	world.Inject(fault.Step{Kind: fault.StoreOutage, Target: sim.StoreNode, For: f.Lasts})
	in.cluster.outagesEnd = max(in.cluster.outagesEnd, world.Now().Add(f.Lasts+1))
}

// crash ends a broker's process. Its machine refuses connections until the restart.
func (in *Injector) crash(m *member, absence time.Duration) {
	m.up = nil
	m.Kill()
	m.Boot(nil)
	in.cluster.World.After(host.Time(absence), func() { in.cluster.boot(m) })
}

// release has a broker drain, and takes its machine away when the drain or the notice ends. The replacement has the
// same address.
func (in *Injector) release(f Fault, m *member, rng *rand.Rand) {
	notice := spotNotice
	if rng.IntN(3) == 0 {
		notice = shortNotice
	}
	in.onFault(f, fmt.Sprintf("%s gets a spot termination notice of %v", m, notice))
	up := m.up
	m.up = nil
	m.noticedAt = in.cluster.World.Now()
	incarnation := m.Incarnation()
	end := func(how string) {
		if m.Incarnation() == incarnation {
			in.cluster.cfg.Note(fmt.Sprintf("%s %s, and is replaced after %v", m, how, f.Lasts))
			in.crash(m, f.Lasts)
		}
	}
	in.cluster.World.After(host.Time(notice), func() { end("loses its machine before its drain is complete") })
	m.Host().Go(nil, "notice", func(sc *host.Scope) {
		err := up.Leave(sc, noticeDrain)
		if sc.Err() == nil && m.Incarnation() == incarnation {
			in.cluster.judgeExit(m, err)
		}
		in.cluster.World.After(0, func() { end("has exited") })
	})
}

// move reassigns a partition, if possible one of the given broker's, as the balancer or an operator does.
func (in *Injector) move(f Fault, from *member, rng *rand.Rand) {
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
		return m.up == nil || m.cfg.NodeID == p.Owner
	})
	if len(others) == 0 {
		return
	}
	to := others[rng.IntN(len(others))]
	in.proposals++
	c.controller.Host().Go(nil, "operator", func(sc *host.Scope) {
		defer func() { in.proposals-- }()
		move := &metadatapb.BeginMove{Stream: p.Stream, LeaderEpoch: p.LeaderEpoch, To: &to.cfg.NodeID}
		result, err := c.controller.up.Metadata().Propose(sc, metadata.NewCommand(move))
		if err == nil && result.GetRefusal() == metadatapb.Refusal_REFUSAL_NONE {
			in.onFault(f, fmt.Sprintf("partition %s moves from broker%d to %s", p, p.Owner, to))
		}
	})
}
