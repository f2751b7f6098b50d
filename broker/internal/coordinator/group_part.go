package coordinator

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/stream"
)

// groupPart is one partition of the offsets topic: the groups that hash to it (group.Coordinator), and the
// stream that holds their records, one record an entry. It has one task, which appends records and lets
// timers fire.
type groupPart struct {
	*replica.Replica
	gs       *Groups
	restored *group.Store // from Restore to Serve
	next     int64        // offset of the next record; touched by Place only, which the WAL's lock serialises

	mu       host.Mutex // guards the fields below
	coord    *group.Coordinator
	token    group.Token
	waiting  map[group.Token]*groupAnswer
	appends  []*groupDraft // to be appended, oldest first
	timers   []groupTimer  // by time
	tellAt   host.Time     // that the state is full is not said again before
	effects  []group.Effect
	asked    uint64    // records the coordinator asked for
	kept     uint64    // of those, durable
	stored   int64     // offset that the coordinator's store is of
	quiet    host.Cond // broadcast when kept grows, and by stop
	stopped  bool
	wake     host.Parker // the task's, while it runs
	quit     func()      // ends what the task waits for
	finished supervisor.Gate
}

type groupAnswer struct {
	done host.Future[group.Result]
}

type groupTimer struct {
	at    host.Time
	group string
}

// fullAgain is how long it is not said again that a coordinator's state is full.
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
	gs.refreshCatalog()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.restored, g.next, g.stored = nil, g.Start, g.Start
	g.waiting = map[group.Token]*groupAnswer{}
	g.coord, g.effects = group.NewCoordinator(gs.now(), gs.groupConfig(), store, g.effects[:0])
	g.coord.SetCatalog(gs.cached.Load().catalog)
	for _, t := range absent {
		g.effects = g.coord.DropTopic(gs.now(), t.Topic, t.TopicID, g.effects)
	}
	g.carryOut()
	g.wake = gs.h.Parker()
	gs.h.Go(gs.sup.Root, "broker.group", g.run)
}

// Drain implements replica.Machine. Records that are not in the WAL yet are dropped.
func (g *groupPart) Drain() { g.stop() }

// Yield implements replica.Machine. A drained coordinator serves no reads.
func (*groupPart) Yield() {}

// Close implements replica.Machine.
func (g *groupPart) Close(error) { g.stop() }

// Wait implements replica.Machine.
func (g *groupPart) Wait(sc *host.Scope) error { return g.finished.Wait(sc) }

// Snapshot implements replica.Machine.
func (g *groupPart) Snapshot(end int64) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	invariant.Check(g.stored == end, invariant.SealFinal,
		"coordinator partition %d epoch %d is sealed at %d, its state is of %d", g.Index, g.Epoch, end, g.stored)
	return g.coord.Store().Snapshot()
}

func (gs *Groups) groupConfig() group.Config {
	c := gs.settings.config()
	c.MaxRecordBytes = min(c.MaxRecordBytes, gs.storage.Log.MaxEntry())
	c.MaxState = gs.storage.Log.MaxEntry() // the next range begins with it
	return c
}

// ask lets an event happen to a group and waits for the reply. A coordinator that others may have replaced does not
// say what it takes for true, such as that a member is unknown: applications hear of that as a failed commit.
func (g *groupPart) ask(sc *host.Scope, id string, ev func(group.Token) group.Event) (group.Result, error) {
	a := &groupAnswer{}
	a.done.Init(g.gs.h)
	g.gs.refreshCatalog()
	if err := g.step(id, a, ev); err != nil {
		return nil, err
	}
	res, err := a.done.Wait(sc, 0)
	if err == nil && !durableAnswer(res) && !g.gs.storage.CanServeReads() {
		probe.Hit(probe.BrokerGroupUnvouched)
		return nil, ErrNotCoordinator
	}
	return res, err
}

// durableAnswer reports whether an answer tells of something done: what waited for the log was acknowledged under fence
// and lease, and a member that has left would be unknown to whoever it asked again.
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

func (g *groupPart) step(id string, a *groupAnswer, ev func(group.Token) group.Event) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return ErrNotCoordinator
	}
	g.coord.SetCatalog(g.gs.cached.Load().catalog)
	g.token++
	g.waiting[g.token] = a
	g.effects = g.coord.Step(g.gs.now(), id, ev(g.token), g.effects[:0])
	g.carryOut()
	return nil
}

// act lets the coordinator do something of its own accord; nothing if the part has stopped: whoever
// coordinates next does it.
func (g *groupPart) act(do func(*group.Coordinator, group.Now, []group.Effect) []group.Effect) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return
	}
	g.effects = do(g.coord, g.gs.now(), g.effects[:0])
	g.carryOut()
}

// carryOut does what the coordinator asked for, in order; g.mu is held.
func (g *groupPart) carryOut() {
	wake := false
	for _, e := range g.effects {
		switch e := e.(type) {
		case group.Reply:
			if a := g.waiting[e.Token]; a != nil {
				delete(g.waiting, e.Token)
				a.done.Complete(e.Result, nil)
			}
		case group.Persist:
			g.asked++
			g.appends = append(g.appends, &groupDraft{part: g, group: e.Group, id: e.ID, record: e.Record})
			wake = true
		case group.SetTimer:
			at, _ := slices.BinarySearchFunc(g.timers, e.At, func(t groupTimer, at host.Time) int { return int(t.at - at) })
			g.timers = slices.Insert(g.timers, at, groupTimer{e.At, e.Group})
			wake = wake || at == 0
		case group.Full:
			g.tellFull(e)
		}
	}
	clear(g.effects)
	if wake && g.wake != nil {
		g.wake.Unpark()
	}
}

// tellFull says what an operator can do; g.mu is held.
func (g *groupPart) tellFull(e group.Full) {
	now := g.gs.h.Now()
	if now < g.tellAt {
		return
	}
	g.tellAt = now.Add(fullAgain)
	g.gs.h.Log().Warn("committed offset storage is full: delete unused groups or their offsets",
		"topic", OffsetsTopic, "partition", g.Index, "bytes", e.Size, "limit", e.Limit)
}

// run appends records and lets timers fire until the part stops.
func (g *groupPart) run(sc *host.Scope) {
	defer g.finished.Open(nil)
	// Who waits for room in the log hears NotCoordinator from stop, and asks the next coordinator again.
	sc, cancel := sc.Child(0)
	defer cancel()
	if !g.endsWith(cancel) {
		return
	}
	for {
		if host.Buggify(g.gs.h, "broker.group.tick") {
			g.tickAll()
		}
		g.gs.sup.InjectDelay(sc, "broker.group.late")
		drafts, until, stopped := g.due()
		if stopped {
			return
		}
		for _, d := range drafts {
			if err := g.Stream.Append(sc, 0, d); err != nil {
				g.stop()
				return
			}
		}
		if len(drafts) > 0 {
			continue
		}
		if err := g.wake.Park(sc, until); err != nil && !errors.Is(err, host.ErrTimeout) {
			return
		}
	}
}

// endsWith has stop end what the task waits for; it reports false if the part has stopped.
func (g *groupPart) endsWith(cancel func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.quit = cancel
	return !g.stopped
}

// due fires the timers whose time has come and returns the records to append and when the next timer is.
func (g *groupPart) due() ([]*groupDraft, host.Time, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.gs.now()
	for len(g.timers) > 0 && g.timers[0].at <= now.Time && !g.stopped {
		t := g.timers[0]
		g.timers = slices.Delete(g.timers, 0, 1)
		g.effects = g.coord.Step(now, t.group, group.Tick{}, g.effects[:0])
		g.carryOut()
	}
	drafts := g.appends
	g.appends = nil
	var until host.Time
	if len(g.timers) > 0 {
		until = g.timers[0].at
	}
	return drafts, until, g.stopped
}

// tickAll lets every group look at its time limits, which is right at any moment.
func (g *groupPart) tickAll() {
	g.act(func(c *group.Coordinator, now group.Now, out []group.Effect) []group.Effect {
		for _, id := range c.Store().Groups() {
			out = c.Step(now, id, group.Tick{}, out)
		}
		return out
	})
}

// stop ends the part: everyone who waits hears NotCoordinator.
func (g *groupPart) stop() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.stopped {
		return
	}
	g.stopped = true
	if g.coord == nil {
		return // it never began
	}
	if g.quit != nil {
		g.quit()
	}
	if len(g.waiting) > 0 {
		probe.Hit(probe.BrokerGroupStopped)
	}
	g.effects = g.coord.Stop(g.effects[:0])
	g.carryOut()
	g.quiet.Broadcast()
	if g.wake != nil {
		g.wake.Unpark()
	}
}

// groupDraft is one record on its way into the log; it implements stream.Draft.
type groupDraft struct {
	part   *groupPart
	group  string
	id     uint64
	record []byte
}

// Size implements stream.Draft.
func (d *groupDraft) Size() int { return len(d.record) }

// Place implements stream.Draft.
func (d *groupDraft) Place(dst []byte) (stream.Meta, error) {
	copy(dst, d.record)
	base := d.part.next
	d.part.next++
	return stream.Meta{Base: base, Count: 1, MaxTimestamp: d.part.gs.h.Wall().UnixMilli()}, nil
}

// Durable implements stream.Draft: replies that depend on the record leave now (rule 29).
func (d *groupDraft) Durable(err error) {
	g := d.part
	if err != nil {
		g.stop()
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.stored++
	if g.stopped { // nobody hears of it, and the next coordinator begins with it
		if err := g.coord.Store().Apply(d.record); err != nil {
			invariant.Fail(invariant.StateMatchesLog, "group %q: our own record: %v", d.group, err)
		}
		return
	}
	g.effects = g.coord.Step(g.gs.now(), d.group, group.Persisted{ID: d.id}, g.effects[:0])
	g.carryOut()
	g.kept++
	g.quiet.Broadcast()
}

// settle waits until every record that was asked for so far is durable. It fails if the part has stopped, as it does
// when the WAL dies: nobody may be told then that something is kept.
func (g *groupPart) settle(sc *host.Scope) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for target := g.asked; g.kept < target && !g.stopped; {
		if err := g.quiet.Wait(sc, 0); err != nil {
			return err
		}
	}
	if g.stopped {
		return ErrNotCoordinator
	}
	return nil
}
