package replica

import (
	"maps"
	"slices"
	"sync/atomic"
	"uuid"

	"github.com/weirmq/weir/broker/internal/replica/compaction"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/peek"
	"github.com/weirmq/weir/wal/stream"
)

// Topics is the view of metadata that requests use. It lags behind metadata until the Manager publishes a change.
//
// The Manager publishes a change by replacing whole Topic values under mu, and never modifies a published one. So a
// request can look a topic up and then use it without a lock. A request that must see the effect of an earlier command
// calls AwaitApplied or CatchUp first; otherwise a topic that was just created could seem not to exist.
type Topics struct {
	h         host.Host
	settings  *clustersettings.View
	member    *session.Member
	meta      metadata.Service
	handovers *storage.Handovers
	counters  *stats.Counters
	entities  atomic.Uint64 // version of the entity table
	cluster   atomic.Pointer[clustersettings.Effective]
	racks     atomic.Pointer[[]string] // see Racks
	opening   atomic.Int64             // published replicas whose opening is under way
	activity  activity
	reserved  []InternalTopic                // constant once the broker starts
	lifetimes map[string]compaction.Lifetime // likewise
	overlays  QueueOverlays                  // likewise; may be nil

	mu       host.Mutex // guards the fields below
	index    topicIndex
	traffic  trafficTable
	applied  uint64       // metadata index that the view reflects
	follows  host.Cond    // broadcast when applied moves, and when a partition has opened
	arrivals fetchWaiters // long polls to wake when a partition has opened

	comingMu host.Mutex
	coming   map[stream.ID]arrival // moves to this broker that have begun
}

// NewTopics returns an empty view.
func NewTopics(
	h host.Host, member *session.Member, states *storage.Handovers, settings *clustersettings.View,
	counters *stats.Counters,
) *Topics {
	ts := &Topics{
		h: h, settings: settings, member: member, meta: member.Meta, handovers: states, counters: counters,
		coming: map[stream.ID]arrival{},
	}
	ts.cluster.Store(clustersettings.Derive(clustersettings.Defaults(), nil))
	ts.mu.Init(h)
	ts.comingMu.Init(h)
	ts.activity.mu.Init(h)
	ts.follows.Init(h, &ts.mu)
	ts.index.init()
	ts.traffic.tracked = map[uuid.UUID]*topicCounters{}
	return ts
}

// Settings returns the cluster's settings. It reads the metadata, so no partition's mutex may be held.
func (ts *Topics) Settings() (e *clustersettings.Effective) {
	ts.meta.Read(func(s *metadata.State) { e = ts.settings.In(s) })
	return e
}

// AppliedSettings is Settings without a lock. It is current after AwaitApplied.
func (ts *Topics) AppliedSettings() *clustersettings.Effective { return ts.cluster.Load() }

// EntitiesVersion returns the version of the metadata entity table without a lock. It is current after AwaitApplied.
func (ts *Topics) EntitiesVersion() uint64 { return ts.entities.Load() }

// ByName returns the topic, or nil.
func (ts *Topics) ByName(name string) *Topic {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.index.byName[name]
}

// ByID returns the topic, or nil.
func (ts *Topics) ByID(id [16]byte) *Topic {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.index.byID[uuid.UUID(id)]
}

// All returns every topic, sorted by name.
func (ts *Topics) All() []*Topic {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.index.list()
}

// TakeChanges returns the topics that have changed since the last call, sorted by name, and the names that are free
// now. If all is true, changed holds every topic instead. Each change is returned only once, so only the group
// coordinator may call it.
func (ts *Topics) TakeChanges() (changed []*Topic, gone []string, all bool) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	names, complete := ts.index.unreported.take()
	if !complete {
		return ts.index.list(), nil, true
	}
	for _, name := range names {
		if t := ts.index.byName[name]; t != nil {
			changed = append(changed, t)
		} else {
			gone = append(gone, name)
		}
	}
	return changed, gone, false
}

// Unready returns, sorted by name, the topics with a partition that is opening on this broker, or has failed to open.
func (ts *Topics) Unready() []*Topic {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for id, t := range ts.index.unready {
		if !t.hasUnready() {
			delete(ts.index.unready, id)
		}
	}
	return slices.SortedFunc(maps.Values(ts.index.unready), compareTopics)
}

// leavingTopics returns the topics that are marked for deletion, sorted by name.
func (ts *Topics) leavingTopics() []*Topic {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.index.leaving
}

// Live returns the topic, or nil if it does not exist or is being deleted.
func (ts *Topics) Live(name string) *Topic {
	if t := ts.ByName(name); t != nil && !t.Deleting {
		return t
	}
	return nil
}

// PendingID returns the id of a topic that is in metadata, even if this view does not show it yet, as when a new
// topic's partitions are waiting for WAL space. Reporting such a topic as unknown would contradict the response to its
// creation.
func (ts *Topics) PendingID(name string) (id uuid.UUID, found bool) {
	ts.meta.Read(func(s *metadata.State) {
		t, ok := s.TopicByName(name)
		id, found = t.ID, ok && !t.Deleting
	})
	return id, found
}

// IsRetained reports whether the metadata has a topic whose data stays: it is live, or its deletion can be undone.
func (ts *Topics) IsRetained(id uuid.UUID) (retained bool) {
	ts.meta.Read(func(s *metadata.State) {
		t, stored := s.StoredTopic(id)
		retained = stored && (!t.Deleting || t.Keep)
	})
	return retained
}

// install shows requests the topics that have changed, and hides those that are gone.
func (ts *Topics) install(next, gone []*Topic, index uint64) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for _, t := range next {
		t.dropBroken()
	}
	ts.counters.Partitions.Add(ts.index.served(next, gone))
	ts.index.change(next, gone)
	ts.traffic.forget(gone)
	if len(next)+len(gone) > 0 {
		ts.activity.reshape()
	}
	ts.applied = max(ts.applied, index)
	ts.followedLocked()
}

// advance records that the view is current as of metadata index, when no topic has changed.
func (ts *Topics) advance(index uint64) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.applied = max(ts.applied, index)
	ts.follows.Broadcast()
}

// showBroken publishes that a replica has failed to open, unless the view has replaced that replica meanwhile.
func (ts *Topics) showBroken(p *Replica) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.index.byID[p.topic]
	if t == nil || int(p.Index) >= len(t.Partitions) || t.Partitions[p.Index].Replica != p {
		return
	}
	next := []*Topic{t.clone()}
	next[0].dropBroken()
	ts.counters.Partitions.Add(ts.index.served(next, nil))
	ts.index.change(next, nil)
}

func (ts *Topics) appliedIndex() uint64 {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.applied
}

// AwaitApplied waits until requests see metadata at index or later, or sc ends.
func (ts *Topics) AwaitApplied(sc *host.Scope, index uint64) error {
	return ts.awaitIndex(sc, index, 0)
}

func (ts *Topics) awaitIndex(sc *host.Scope, index uint64, until host.Time) error {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for ts.applied < index {
		if err := ts.follows.Wait(sc, until); err != nil {
			return err
		}
	}
	return nil
}

// AwaitLive waits until Live returns the topic of that name, until a time, or until sc ends.
func (ts *Topics) AwaitLive(sc *host.Scope, name string, until host.Time) error {
	for {
		seen := ts.appliedIndex()
		if ts.Live(name) != nil {
			return nil
		}
		if err := ts.awaitIndex(sc, seen+1, until); err != nil {
			return err
		}
	}
}

// AwaitGone waits until requests do not see the topic any more, or sc ends.
func (ts *Topics) AwaitGone(sc *host.Scope, id uuid.UUID) error {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for ts.index.byID[id] != nil {
		if err := ts.follows.Wait(sc, 0); err != nil {
			return err
		}
	}
	return nil
}

// Refresh waits until the view has caught up with this broker's copy of the metadata. It returns silently if sc ends
// first.
func (ts *Topics) Refresh(sc *host.Scope) {
	var index uint64
	ts.meta.Read(func(s *metadata.State) { index, _ = s.Index() })
	_ = ts.AwaitApplied(sc, index)
}

// CatchUp waits until the view shows every command that the controllers have acknowledged to any node, as a
// linearizable read needs. On a standalone broker it returns at once, because a request there is confirmed only after
// the view shows its change. To see the changes of requests that are still under way, use Refresh.
func (ts *Topics) CatchUp(sc *host.Scope) error {
	until := ts.h.Now().Add(session.CatchUpMax)
	endRead := peek.BeginMetadataRead(ts.h)
	index, err := ts.member.SyncUntil(sc, until)
	if err == nil {
		err = ts.awaitIndex(sc, index, until)
	}
	if err == nil {
		endRead(ts.appliedIndex())
	}
	return err
}
