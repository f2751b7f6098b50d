package cluster

import (
	"slices"
	"strings"
	"time"

	real "github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/workload"
)

// planStrikes sets the times of what befalls nodes.
func (r *run) planStrikes() {
	for _, calm := range r.set.Calms {
		r.w.After(host.Time(calm.At), r.dropKills)
	}
	for i := range r.set.Cluster.Strikes {
		s := &r.set.Cluster.Strikes[i]
		r.w.After(host.Time(s.At), func() {
			movesInCalm := s.Kind == workload.StrikeMove && !r.calm && r.set.AllowsMoves(s.At)
			if !r.isStormy() && !movesInCalm || r.closing || !r.pace.admits(s, r.set.Cluster.Pace) {
				return
			}
			for _, name := range r.struck(s) {
				if n := r.named(name); n != nil && n.m.Alive() && !n.gone {
					r.strike(s, n)
				}
			}
		})
	}
}

// dropKills withdraws the kills that still wait for their I/O call. A node that is starting or idle makes few calls, so
// such a kill could otherwise strike seconds after the faults have ended.
func (r *run) dropKills() {
	for _, n := range r.nodes {
		if n.planned && n.m.Alive() {
			n.m.CrashAt(0, sim.BeforeEffect, sim.Seeded)
			n.planned = false
			n.back = 0
			n.killed = ""
		}
	}
}

// isStormy reports whether a fault may begin now.
func (r *run) isStormy() bool { return !r.calm && sim.StormLeft(r.w) > 0 }

func (r *run) named(name string) *node {
	for _, n := range r.nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

func (r *run) strike(s *workload.Strike, n *node) {
	if s.Kind == workload.StrikeBlank && s.Grace > 0 && r.postponesWipe(s, n) {
		return
	}
	if (s.Kind == workload.StrikeBlank || s.ForEver()) && n.Controller && !r.spares(n) {
		return
	}
	r.strikes = append(r.strikes, workload.Struck{At: r.w.Now(), Node: n.Name, Strike: *s})
	switch s.Kind {
	case workload.StrikeKill:
		n.planned, n.back = true, s.Back
		when := sim.BeforeEffect
		n.killed = "before"
		if s.After {
			when = sim.AfterEffect
			n.killed = "after"
		}
		n.m.CrashAt(n.m.Calls()+1+s.Calls, when, sim.Seeded)
	case workload.StrikeVanish:
		if n.up != nil {
			n.countIfPending(WorkPendingLosses)
			n.countIfOnlyBroker()
		}
		n.planned, n.back = true, s.Back
		n.killed = ""
		n.m.Vanish()
	case workload.StrikeStop:
		n.stop(s.Back)
	case workload.StrikeNotice:
		r.counts.Notices++
		if n.up != nil && n.stopping != n.up {
			n.countIfPending(WorkPendingNotices)
		}
		n.leave(s.Grace, s.Back)
	case workload.StrikeZombie:
		n.zombie, n.synced = s, false
	case workload.StrikeRemove:
		if n.up != nil && n.Controller {
			n.member = n.up.Controller().Member()
			n.leave(workload.StopTimeout, 0)
		}
	case workload.StrikeBlank:
		n.replace(s.Back)
		if s.Grace > 0 && !n.m.Alive() {
			r.killControllers(s.Grace)
		}
	case workload.StrikeRot:
		r.rot(s, n, rotTries)
	case workload.StrikeSplit:
		r.split(s, n)
	case workload.StrikeRefuse:
		r.refuse(s, n)
	case workload.StrikeMove:
		if s.After {
			r.crowd.Reassign(s.Partition, n.ID, func() { r.counts.Moves++ })
			return
		}
		r.move(n, s.Topic, s.Partition)
	case workload.StrikeDrain:
		r.drain(n)
	}
}

// replace kills the machine and has another come in its place, without the disks that were the machine's own.
func (n *node) replace(back time.Duration) {
	var member uint64
	if n.Controller {
		if n.up == nil {
			return // it may be a member already, and nobody knows which
		}
		member = n.up.Controller().Member()
	}
	n.r.counts.Blank++
	n.planned, n.back, n.blank = true, back, true
	n.m.KillWith(sim.Seeded)
	n.m.Wipe("meta")
	n.m.Wipe("node")
	if n.r.cloud != nil {
		n.r.cloud.Terminate(n.m)
	}
	n.r.expel(member)
}

// split cuts who leads the controllers, and the nodes on its side, off from all others. Clients and the store reach
// both sides.
func (r *run) split(s *workload.Strike, leader *node) {
	r.counts.Splits++
	if r.replay { // it has the steps
		return
	}
	if s.Slow { // the leader then steps down well after its successor is elected
		r.w.Inject(fault.Step{At: r.w.Now() + 1, Nth: 1, Target: leader.Name, Kind: fault.ClockDrift, For: s.Grace,
			Arg: slowArg()})
	}
	with := func(n *node) bool { return n == leader || slices.Contains(s.Nodes, n.Name) }
	for _, a := range r.nodes {
		for _, b := range r.nodes {
			if with(a) && !with(b) {
				r.w.Inject(fault.Step{At: r.w.Now() + 1, Nth: 1, Target: a.Name + ">" + b.Name, Kind: fault.Partition,
					For: s.Grace})
			}
		}
	}
}

// leading is who leads the controllers, as far as it knows.
func (r *run) leading() (list []string) {
	var most uint64
	for _, n := range r.nodes {
		if n.up == nil || !n.Controller {
			continue
		}
		if leads, term := n.up.Controller().Leads(); leads && term > most {
			list, most = []string{n.Name}, term
		}
	}
	return list
}

// spares tells whether the controllers go on when one goes for ever: most of those with a vote are left, and each that
// is left knows it. A change of members takes effect for who has heard that it is committed, and who made it may be
// gone.
func (r *run) spares(n *node) bool {
	left := slices.DeleteFunc(slices.Clone(r.nodes), func(x *node) bool {
		return x == n || !x.Controller || x.up == nil || x.lost()
	})
	for _, x := range left {
		members := x.up.Controller().Members()
		votes, gone := 0, 0
		if !slices.ContainsFunc(members, n.isMember) {
			gone++ // it may join before it goes
		}
		for _, m := range members {
			switch {
			case !slices.ContainsFunc(left, func(x *node) bool { return x.isMember(m) }):
				gone++ // without a vote yet it may have one before it goes, and before others do
			case m.Voter:
				votes++
			}
		}
		if votes <= gone {
			return false
		}
	}
	return len(left) > 0
}

// isMember tells whether a member is the node's controller, and not one that had its disks before.
func (n *node) isMember(m api.Member) bool { return n.up != nil && m.ID == n.up.Controller().Member() }

// move asks the controllers to move a partition of the judged topic to a node, as an operator does.
func (r *run) move(n *node, topic string, partition int32) {
	asker := r.best()
	if asker == nil {
		return
	}
	var cmd *metadatapb.Command
	pending := false
	asker.Metadata().Read(func(s *metadata.State) {
		p, ok := partitionIn(s, topic, partition)
		if ok && p.Owned && p.Owner != n.ID {
			cmd = &metadatapb.Command{Body: &metadatapb.Command_BeginMove{BeginMove: &metadatapb.BeginMove{
				Stream: p.Stream, LeaderEpoch: p.LeaderEpoch, To: &n.ID,
			}}}
			pending = r.ackedEnds.pendingIn(s, func(stream uint64, _ metadata.WAL) bool { return stream == p.Stream })
		}
	})
	r.propose(asker, cmd, func() {
		r.counts.Moves++
		if pending && !r.calm {
			r.work.Add(WorkPendingMoves, 1)
		}
	})
}

// drain asks the controllers to drain a broker, as an operator does.
func (r *run) drain(n *node) {
	asker := r.best()
	if asker == nil {
		return
	}
	var cmd *metadatapb.Command
	asker.Metadata().Read(func(s *metadata.State) {
		if b, ok := s.Broker(n.ID); ok && b.Live && !b.Draining {
			cmd = &metadatapb.Command{Body: &metadatapb.Command_Drain{Drain: &metadatapb.Drain{Broker: b.ID, Epoch: b.Epoch}}}
		}
	})
	n.drained = true
	r.propose(asker, cmd, func() { r.counts.Drains++ })
}

// propose proposes a command through a node.
func (r *run) propose(asker *real.Node, cmd *metadatapb.Command, done func()) {
	at := r.of(asker)
	if cmd == nil || at == nil || at.m.Host() == nil {
		return
	}
	at.m.Host().Go(nil, "operator", func(sc *host.Scope) {
		if res, err := asker.Metadata().Propose(sc, cmd); err == nil && res.GetRefusal() == 0 {
			done()
		}
	})
}

// of is where a node runs.
func (r *run) of(up *real.Node) *node {
	for _, n := range r.nodes {
		if n.up == up {
			return n
		}
	}
	return nil
}

// onCall is called before each I/O call of every machine.
func (r *run) onCall(call sim.Call) {
	r.holders.called(call)
	r.watchEpoch(call)
	r.watchLeases(call)
	for _, n := range r.nodes {
		if n.Name == call.Machine && n.killed != "" {
			n.last = call
		}
		if n.Name == call.Machine && strings.Contains(call.Target, sim.Shared) {
			n.writing = call.Op == sim.OpWrite || n.writing && call.Op != sim.OpSync
		}
		if n.zombie != nil {
			n.stun(call)
		}
	}
}

// slowArg is what a step says under which a clock runs at little more than half its speed.
func slowArg() uint64 {
	for arg := uint64(0); ; arg++ {
		rng := (&fault.Step{Kind: fault.ClockDrift, Arg: arg}).Rand()
		if ppm := rng.Int64N(sim.MaxDrift) >> rng.IntN(16); ppm > sim.MaxDrift*9/10 && rng.IntN(2) == 0 {
			return arg
		}
	}
}

// Heal ends all that goes wrong. Nodes that are gone stay gone; the others are started.
func (r *run) Heal() error {
	r.calm = true
	r.w.Calm()
	if r.cloud != nil {
		r.cloud.Calm()
	}
	if r.fleet != nil {
		r.fleet.Calm()
	}
	r.dropKills()
	r.undrain()
	for _, f := range r.set.Cluster.Frozen {
		r.freeze(r.named(f.Node), f.How)
	}
	return nil
}

// undrain starts the brokers anew that an operator has drained and did not come to stop: until then they take nothing,
// and may be all that is left.
func (r *run) undrain() {
	asker := r.best()
	if asker == nil {
		return
	}
	var drained []metadata.Broker
	asker.Metadata().Read(func(s *metadata.State) { drained = s.Draining() })
	for _, n := range r.nodes {
		if n.m.Alive() && slices.ContainsFunc(drained, func(b metadata.Broker) bool { return b.ID == n.ID }) {
			n.m.KillWith(sim.KeepUnsynced) // onKill starts it again
		}
	}
}

// freeze leaves a node in trouble for ever, unless the others could not go on without it.
func (r *run) freeze(n *node, how workload.Freeze) {
	brokers := 0
	for _, x := range r.nodes {
		if x != n && x.Broker && !x.lost() && x.instance == nil { // clients bootstrap from no instance
			brokers++
		}
	}
	if n == nil || n.lost() || !n.m.Alive() || brokers == 0 || n.Controller && !r.spares(n) {
		return
	}
	n.gone = true
	r.counts.Frozen++
	if n.Controller {
		// The others may be a bare majority, which loses its leader at each sync that outlasts an election timeout.
		sim.EndSlowSyncs(r.w)
	}
	n.expel() // if it was on its way out: the operator goes on with that
	if how == workload.FreezePaused {
		n.m.Pause(24 * time.Hour)
		return
	}
	for _, m := range r.w.Machines() {
		if m == n.m {
			continue
		}
		if how != workload.FreezeMute {
			r.w.Block(m.Name(), n.Name)
		}
		if how != workload.FreezeDeaf {
			r.w.Block(n.Name, m.Name())
		}
	}
}
