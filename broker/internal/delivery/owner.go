package delivery

import (
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/stamp"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/wal/stream"
)

// maintenanceInterval is how often the owner trims its log and drops the state of deleted topics.
const maintenanceInterval = 30 * time.Second

// stateKind is the replica.Kind of the state topic.
type stateKind struct{ s *Service }

// NewMachine implements replica.Kind.
func (k stateKind) NewMachine(_ *replica.Topic, r *replica.Replica) replica.Machine {
	p := &statePartition{s: k.s, account: k.s.Memory.Account(coordinator.ShareState)}
	windows := coordinator.Windows{Decided: window.ShareDecided, Durable: window.ShareDurable}
	p.Init(k.s.Supervisor, r, "broker.share.state", windows, p)
	p.account.WeighWith(p.weigh)
	p.starting.Init(k.s.h, 1)
	p.queued = map[uint64]uint64{}
	p.arrivals.Init(k.s.h)
	return p
}

// NewShadow implements replica.Kind.
func (stateKind) NewShadow(at int64, state []byte) (stream.Shadow, error) {
	return coordinator.NewShadow(at, state, func(snapshot []byte) (coordinator.Store, error) {
		if snapshot == nil {
			return newStore(), nil
		}
		return restoreStore(snapshot)
	})
}

// ForgetTopic implements replica.Kind. State is keyed by topic id, so a deletion need not wait for maintain to drop it.
func (stateKind) ForgetTopic(*host.Scope, ...*replica.Topic) error { return nil }

// statePartition is one partition of the state topic, which stores the delivery progress of the share groups and queues
// that hash to it. Its leader is called the owner of that state.
//
// A request appends its command to the log, and the store executes the command only once it is durable, in Persisted.
// So fencing is decided in log order, a replay reaches the same verdicts, and no caller hears of a change that a
// failover could undo. The checks that depend on this broker's memory or on timing come before the append.
//
// Requests arrive in the tasks of RPC handlers, or of local callers, and Persisted runs in the WAL's commit task. All
// use the store under the runtime's mutex.
type statePartition struct {
	coordinator.Runtime[string, []Result]
	s *Service

	// Guarded by the runtime's mutex.
	store    *store
	account  coordinator.Account
	executed uint64            // commands since it began to serve
	queued   map[uint64]uint64 // by state epoch, the sequence of a queue's latest write that is not durable yet
	loads    recentLoads

	arrivals supervisor.Notifier // notified when queued changes by a new write

	starting host.Semaphore // held while start offsets are chosen and stored

	// Used by the maintenance task only.
	checked cleanup
	clock   stamp.Clock
}

// cleanup records the counters at the last check that found no state of a deleted topic. The maintenance task skips the
// check until one of them has changed.
type cleanup struct {
	deleted  uint64 // streams of the cluster
	commands uint64 // that the partition had executed
}

// Restore implements replica.Machine.
func (p *statePartition) Restore(snapshot []byte) (_ []byte, err error) {
	p.store, err = restoreStore(snapshot)
	return snapshot, err
}

// Serve implements replica.Machine.
func (p *statePartition) Serve() {
	p.Begin(func() { p.account.Load(p.store.memory()) })
	if p.s.maintaining.CompareAndSwap(false, true) {
		p.s.h.Go(p.s.Supervisor.Root, "broker.share.maintain", p.s.maintain)
	}
}

// TimerFired implements coordinator.State. There are no timers.
func (*statePartition) TimerFired(string) {}

// Stopped implements coordinator.State.
func (p *statePartition) Stopped() { p.account.Set(0) }

// Persisted implements coordinator.State.
func (p *statePartition) Persisted(group string, token uint64, record []byte) {
	results, err := p.store.replay(record)
	p.executed++
	invariant.Check(err == nil, invariant.StateMatchesLog, "share group %q: our own record: %v", group, err)
	p.account.Set(p.store.memory())
	p.Reply(token, results)
}

// Replay implements coordinator.State.
func (p *statePartition) Replay(record []byte) error { return p.store.Apply(record) }

// DurableState implements coordinator.State.
func (p *statePartition) DurableState() []byte { return p.store.Snapshot() }

// submit executes a command. While the broker's memory is full, it refuses the entries that would add share-partitions.
func (p *statePartition) submit(sc *host.Scope, c *Command) ([]Result, error) {
	refused := map[Key]Verdict{}
	if err := p.Do(func() {
		if free, _ := p.account.FreeFor(c.Group); free > 0 {
			return
		}
		for _, e := range c.Entries {
			if p.store.adds(c, &e) {
				refused[e.Key] = Full
			}
		}
	}); err != nil {
		return nil, err
	}
	if len(refused) > 0 {
		return submitExcept(sc, c, refused, p.log)
	}
	return p.log(sc, c)
}

// log appends a command, and returns its results once it is durable.
func (p *statePartition) log(sc *host.Scope, c *Command) ([]Result, error) {
	limit := p.s.Storage.Log.MaxEntry() // the store's snapshot must fit one WAL entry
	c.limit = uint64(limit)
	attempts := c.takeLoadAttempts()
	record := c.Encode()
	if len(record) > limit {
		return slices.Repeat([]Result{{Verdict: Full}}, len(c.Entries)), nil
	}
	return p.Ask(sc, func(token uint64) {
		if p.overtaken(attempts...) {
			p.Reply(token, slices.Repeat([]Result{{Verdict: Fenced}}, len(c.Entries)))
			return
		}
		p.Append(c.Group, token, record)
	})
}

// describe returns the stored progress of a group. It fails if this broker may have been replaced as the owner.
func (p *statePartition) describe(sc *host.Scope, group string) (results []Result, err error) {
	if err = p.Do(func() { results = p.store.describe(group) }); err == nil && !p.s.Storage.HoldsFence(sc) {
		err = coordinator.ErrNotCoordinator
	}
	return results, err
}

// serveState responds to a command for a group whose state is here.
func (s *Service) serveState(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	c, err := DecodeCommand(request)
	if err != nil {
		return nil, err
	}
	p, err := s.router.Route(c.Group)
	if err != nil {
		return nil, err
	}
	var results []Result
	switch c.Kind {
	case KindQuery:
		results, err = p.describe(sc, c.Group)
	case KindUpdate, KindSubscribe:
		results, err = p.update(sc, &c)
	case KindReset:
		results, err = p.startAndSubmit(sc, &c)
	default:
		results, err = p.submit(sc, &c)
	}
	return EncodeResults(results), err
}

// update executes a KindUpdate or a KindSubscribe. It stores the first state of a group only if the group exists at its
// coordinator, because otherwise no DeleteGroups request could remove that state.
func (p *statePartition) update(sc *host.Scope, c *Command) ([]Result, error) {
	s, known := p.s, false
	if err := p.Do(func() { known = len(p.store.groups[c.Group]) > 0 }); err != nil {
		return nil, err
	}
	if !known {
		found, err := s.shareGroups.Exists(sc, c.Group)
		if err != nil {
			return nil, err
		}
		if !found {
			return slices.Repeat([]Result{{Verdict: NoGroup}}, len(c.Entries)), nil
		}
	}
	if c.Kind == KindSubscribe {
		return p.subscribe(sc, c)
	}
	return p.startAndSubmit(sc, c)
}

func (s *Service) maintain(sc *host.Scope) {
	for s.h.Sleep(sc, longtimer.DeliveryMaintenance.Start(s.h, maintenanceInterval)) == nil {
		s.router.Trim(sc, s.h)
		for _, p := range s.router.Open() {
			p.forgetDeletedTopics(sc)
			p.dropExpiredQueueGroups()
			p.forgetOldLoads()
		}
	}
}

// forgetDeletedTopics drops the state of topics that no longer exist. After a failure, the next maintenance round tries
// again.
func (p *statePartition) forgetDeletedTopics(sc *host.Scope) {
	var now cleanup
	p.s.Member.Meta.Read(func(s *metadata.State) { now.deleted = s.Progress().Deleted })
	var topics []Entry
	_ = p.Do(func() {
		now.commands = p.executed
		if now.deleted > 0 && now != p.checked {
			topics = p.store.topics()
		}
	})
	// keepMissing removes the topics that exist from topics, and reports whether any are left.
	keepMissing := func() bool {
		p.s.Member.Meta.Read(func(s *metadata.State) {
			topics = slices.DeleteFunc(topics, func(e Entry) bool { return s.TopicName(e.Topic) != "" })
		})
		return len(topics) > 0
	}
	if !keepMissing() {
		p.checked = now
		return
	}
	// A partition's leader may know of a new topic before this broker does.
	if p.s.Topics.CatchUp(sc) == nil && keepMissing() {
		_, _ = p.submit(sc, &Command{Kind: kindForgetTopics, Entries: topics[:min(len(topics), CommandEntriesMax)]})
	}
}
