package groupcoord

import (
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// groupPart is one partition of the offsets topic, and the group coordinator of the groups that hash to it. It connects
// the I/O-free group.Coordinator to a coordinator.Runtime: each request, timer and durable record becomes one step,
// under the runtime's mutex, and carryOut turns the effects of that step into replies, appends and timers.
//
// A response that reports a write has waited for its record, and so for the fence and the lease. For any other
// response, await checks afterwards that this broker still leads. Otherwise a coordinator that was replaced without
// knowing it could tell a live member that it is unknown, or confirm a commit that the new coordinator never saw
// (rules 28 and 29).
type groupPart struct {
	*replica.Replica
	coordinator.Runtime[string, group.Result]
	gs       *Groups
	restored *group.Store // from Restore to Serve
	readers  groupLog

	// Guarded by the runtime's mutex.
	coord   *group.Coordinator
	account coordinator.Account
	tellAt  host.Time // the earliest time for the next warning that the state is full
	effects []group.Effect
	tenure  Tenure

	freeForNew, freeForGrowth int // what the latest step passed to Coordinator.LimitMemory
}

// stateMax bounds one partition's state. Every checkpoint holds all of it.
const stateMax = 128 << 20

// fullAgain is the time between two warnings that a coordinator's state is full.
const fullAgain = 10 * time.Minute

func (gs *Groups) now() group.Now {
	return group.Now{Time: gs.h.Now(), Wall: gs.h.Wall().UnixMilli()}
}

// Restore implements replica.Machine.
func (g *groupPart) Restore(snapshot []byte) (_ []byte, err error) {
	g.restored, err = group.Restore(snapshot)
	return snapshot, err
}

// Serve implements replica.Machine: it starts the task.
func (g *groupPart) Serve() {
	gs, store := g.gs, g.restored
	absent := gs.absent(store)
	g.readers.open(store, absent)
	g.restored = nil
	ids := store.Groups()
	overrides := make([]group.Overrides, len(ids))
	for i, id := range ids {
		overrides[i] = gs.Overrides(id)
	}
	first := g.firstGeneration()
	hasLoss := first > 0 || g.hasGaps()
	config := gs.groupConfig()
	g.Begin(func() {
		g.tenure = Tenure{Since: gs.h.Now()}
		g.coord, g.effects = group.NewCoordinator(gs.now(), config, store, g.effects[:0])
		g.coord.RaiseMaxState(stateMax)
		g.coord.SkipGenerations(first)
		if hasLoss {
			g.coord.DoubtStaticMembers()
		}
		g.coord.SetRacks(&gs.racks)
		g.account.WeighWith(g.coord.Weigh)
		g.account.Load(g.memory())
		g.useCurrentTopics()
		for i, id := range ids {
			g.effects = g.coord.Override(gs.now(), id, overrides[i], g.effects)
		}
		for _, t := range absent {
			g.effects = g.coord.DropTopic(gs.now(), t.Topic, t.TopicID, g.effects)
		}
		g.carryOut()
	})
}

// firstGeneration returns the generation from which groups continue. When an operator has accepted a loss of records,
// those records may have issued generations, so each such loss skips a million. The cap keeps the result within half
// the range of an int32.
func (g *groupPart) firstGeneration() int32 {
	var losses uint32
	g.gs.member.Meta.Read(func(s *metadata.State) { losses = s.StateLosses(uint64(g.ID)) })
	return int32(min(losses, 1000)) * 1_000_000
}

// hasGaps reports whether a restore or an accepted loss has left offsets without records in the partition.
func (g *groupPart) hasGaps() (has bool) {
	g.gs.member.Meta.Read(func(s *metadata.State) { has = len(replica.GapsOf(s, uint64(g.ID))) > 0 })
	return has
}

func (gs *Groups) groupConfig() group.Config {
	c := group.DefaultConfig().WithTimeouts(gs.timeouts())
	c.MaxRecordBytes = min(c.MaxRecordBytes, gs.storage.Log.MaxEntry())
	c.MaxState = gs.storage.Log.MaxEntry() // the next leader writes the whole state as one WAL entry
	return c
}

// ask delivers an event to a group and waits for the reply. If another broker may have taken over, it returns
// ErrNotCoordinator instead of a possibly stale result such as an unknown member, which applications would see as a
// failed commit.
func (g *groupPart) ask(sc *host.Scope, id string, ev func(group.Token) group.Event) (group.Result, error) {
	return g.await(sc, g.submit(id, ev))
}

// submit is the first half of ask. When it returns, the group has processed the event, so requests that one task
// submits take effect in that order.
func (g *groupPart) submit(id string, ev func(group.Token) group.Event) submission {
	if host.Buggify(g.gs.h, "broker.group.tick") {
		g.tickAll()
	}
	fault := injectedFault(g.gs.h, ev)
	if fault.Effect == callsite.Refused || fault.Effect == callsite.RequestLost {
		return submission{fault: fault}
	}
	timeouts := g.gs.timeouts()
	g.gs.member.Meta.Read(g.gs.racks.follow)
	reply := g.Submit(func(token uint64) {
		g.coord.SetTimeouts(timeouts)
		g.useCurrentTopics()
		g.step(id, ev(group.Token(token)))
	})
	return submission{reply, g.gs.ownership.number(), fault}
}

// submission is a request between submit and await.
type submission struct {
	reply  *host.Future[group.Result]
	number uint64 // see ownership
	fault  callsite.Fault
}

func (s submission) wait(sc *host.Scope, h host.Host) (group.Result, error) {
	if s.fault.Effect == callsite.None {
		return s.reply.Wait(sc, 0)
	}
	return callsite.Call[group.Result]{
		Host: h, Refused: coordinator.ErrNotCoordinator, Unknown: coordinator.ErrNotCoordinator, Queued: true,
		Run: func(sc *host.Scope) (group.Result, error) { return s.reply.Wait(sc, 0) },
	}.Inject(sc, s.fault)
}

// injectedFault returns the fault that the simulator injects into a request, as callsite.Begin does. Outside the
// simulator it returns no fault and does not build the event.
func injectedFault(h host.Host, event func(group.Token) group.Event) callsite.Fault {
	injector, ok := h.(callsite.Injector)
	if !ok {
		return callsite.Fault{}
	}
	site := callsite.GroupAdmin
	switch event(0).(type) {
	case group.Join:
		site = callsite.GroupJoin
	case group.Sync:
		site = callsite.GroupSync
	case group.Heartbeat, group.ConsumerHeartbeat, group.ShareHeartbeat, group.StreamsHeartbeat:
		site = callsite.GroupHeartbeat
	case group.Leave:
		site = callsite.GroupLeave
	case group.Commit:
		site = callsite.GroupCommit
	case group.TxnCommit:
		site = callsite.GroupTxnCommit
	}
	return injector.InternalCall(site)
}

// await is the second half of ask.
func (g *groupPart) await(sc *host.Scope, s submission) (group.Result, error) {
	res, err := s.wait(sc, g.gs.h)
	if repeat, ok := res.(group.RepeatResult); ok {
		//guard:refuse confirm
		if !g.gs.ownership.confirm(sc, s.number) {
			return nil, coordinator.ErrNotCoordinator
		}
		return repeat.CommitResult, nil
	}
	//guard:refuse CanServeReads
	if err == nil && !durableAnswer(res) && !g.gs.storage.CanServeReads() {
		probe.Hit(probe.BrokerGroupUnvouched)
		return nil, coordinator.ErrNotCoordinator
	}
	return res, err
}

// durableAnswer reports whether a response needs no further check of the lease, because it reports a completed change.
// A commit or a deletion has waited for the log, which checks the fence and the lease. A member that has left must hear
// of its success, because a retry would find the member unknown.
func durableAnswer(r group.Result) bool {
	switch r := r.(type) {
	case group.CommitResult:
		return slices.Contains(r.Kinds, group.OK)
	case group.LeaveResult:
		return r.Kind == group.OK && !slices.ContainsFunc(r.Members, func(k group.Kind) bool { return k != group.OK })
	case group.DeleteResult:
		return r.Kind == group.OK
	}
	return false
}

// step delivers an event to a group; the runtime's mutex is held.
func (g *groupPart) step(id string, ev group.Event) {
	g.freeForNew, g.freeForGrowth = g.account.FreeFor(id)
	g.coord.LimitMemory(g.freeForNew, g.freeForGrowth)
	g.effects = g.coord.Step(g.gs.now(), id, ev, g.effects[:0])
	g.carryOut()
}

// act runs a step that no request has asked for, and carries out its effects. It does nothing if the partition has
// stopped, and leaves that work to the next coordinator.
func (g *groupPart) act(do func(*group.Coordinator, group.Now, []group.Effect) []group.Effect) {
	_ = g.Do(func() {
		g.useCurrentTopics()
		g.effects = do(g.coord, g.gs.now(), g.effects[:0])
		g.carryOut()
	})
}

// carryOut does what the coordinator asked for, in order; the runtime's mutex is held.
func (g *groupPart) carryOut() {
	for _, e := range g.effects {
		switch e := e.(type) {
		case group.Reply:
			g.Reply(uint64(e.Token), e.Result)
		case group.Persist:
			g.Append(e.Group, e.ID, e.Record)
		case group.SetTimer:
			g.SetTimer(e.At, e.Group)
		case group.Full:
			g.tellFull(e)
		}
	}
	clear(g.effects)
	g.account.Set(g.memory())
}

// The heap of the index that consumers of the offsets topic read from, in bytes.
const (
	indexGroupCost  = 240
	indexOffsetCost = 24
)

// memory estimates the heap that the partition takes; the runtime's mutex is held.
func (g *groupPart) memory() int {
	groups, offsets := g.coord.Store().Counts()
	return g.coord.Memory() + groups*indexGroupCost + offsets*indexOffsetCost
}

// tellFull logs that the state is full and what an operator can do about it. The runtime's mutex is held.
func (g *groupPart) tellFull(e group.Full) {
	now := g.gs.h.Now()
	if now < g.tellAt {
		return
	}
	g.tellAt = now.Add(fullAgain)
	if g.freeForNew < e.Limit-e.Size {
		g.gs.memory.WarnFull(g.gs.h.Log(), "new groups and offsets")
		return
	}
	g.gs.h.Log().Warn("committed offset storage is full: delete unused groups or their offsets",
		"topic", replica.OffsetsTopic, "partition", g.Index, "bytes", e.Size, "limit", e.Limit)
}

// tickAll makes every group check its timeouts. An extra check is harmless at any moment, which the simulator tests.
func (g *groupPart) tickAll() {
	g.act(func(c *group.Coordinator, now group.Now, out []group.Effect) []group.Effect {
		for _, id := range c.Store().Groups() {
			out = c.Step(now, id, group.Tick{}, out)
		}
		return out
	})
}

// TimerFired implements coordinator.State.
func (g *groupPart) TimerFired(id string) {
	g.useCurrentTopics()
	g.step(id, group.Tick{})
}

// Persisted implements coordinator.State.
func (g *groupPart) Persisted(id string, record uint64, _ []byte) {
	g.step(id, group.Persisted{ID: record})
}

// Stopped implements coordinator.State.
func (g *groupPart) Stopped() {
	if g.Pending() > 0 {
		probe.Hit(probe.BrokerGroupStopped)
	}
	g.readers.wake()
	g.effects = g.coord.Stop(g.effects[:0])
	g.carryOut()
	g.account.Set(0)
}

// Replay implements coordinator.State.
func (g *groupPart) Replay(record []byte) error { return g.coord.Store().Apply(record) }

// DurableState implements coordinator.State.
func (g *groupPart) DurableState() []byte { return g.coord.Store().Snapshot() }

// settle waits until every record that was asked for so far is durable, and fails if the part has stopped.
func (g *groupPart) settle(sc *host.Scope) error { return g.Settle(sc) }
