package replica

import (
	"cmp"
	"maps"
	"slices"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/wal/stream"
)

// Manager opens, moves and closes this broker's replicas as metadata changes, and publishes them in Topics.
//
// It creates a replica only for a range that applied metadata assigns to this broker epoch and to its WAL. So the
// broker never acknowledges a record under a leader epoch that metadata does not have (rule 22).
//
// The starting task calls Open. After Start, the task "broker.follow" alone changes the Manager's fields, so it has no
// lock. In a cluster, the steps that may wait for another broker run in tasks of their own (see schedule), and a mover
// drives the moves.
type Manager struct {
	h        host.Host
	sup      *supervisor.Supervisor
	member   *session.Member
	meta     metadata.Service
	storage  *storage.Storage
	topics   *Topics
	mover    *mover
	warmer   *warmer
	schedule schedule

	records  *streamKind
	internal map[string]*streamKind // by topic name

	// Used by the follow task only.
	shape    uint64 // metadata's Shape as of the last change that topics reflects
	configs  configCache
	reopens  reopenBackoff
	resumed  *host.Future[[]Assignment] // the partitions to reopen after resumeRecovery; nil unless that runs
	deleting map[uuid.UUID]*topicNews   // topics that a task deletes
	kept     keptTopics
}

// NewManager returns a manager whose topics hold records, except for those that were reserved with a Kind.
func NewManager(records *Partitions) *Manager {
	mgr := &Manager{
		h: records.h, sup: records.sup, member: records.member, meta: records.meta, storage: records.storage,
		topics: records.topics, warmer: &records.warmer, records: newStreamKind(records.h, records),
		internal: map[string]*streamKind{}, deleting: map[uuid.UUID]*topicNews{}, reopens: reopenBackoff{},
		kept: keptTopics{},
	}
	for _, spec := range mgr.topics.reserved {
		if spec.Kind != nil {
			mgr.internal[spec.Name] = newStreamKind(mgr.h, spec.Kind)
		}
	}
	mgr.mover, mgr.schedule = newMover(mgr), standalone{mgr}
	if mgr.member.Failover() {
		mgr.schedule = clustered{mgr}
	}
	return mgr
}

func (mgr *Manager) kindOf(topic string, id uuid.UUID) *streamKind {
	if !IsInternal(topic, id) {
		return mgr.records
	}
	return cmp.Or(mgr.internal[topic], mgr.records)
}

// LimitStoreLookups sets how many partitions may load their state from the store at a time. None may be opening.
func (mgr *Manager) LimitStoreLookups(n int64) { mgr.records.turns.Init(mgr.h, openingsMax, n) }

// Open publishes the topics for the first time. The storage must be open.
func (mgr *Manager) Open(sc *host.Scope) error {
	mgr.reportOffline()
	return mgr.followOnce(sc, 0)
}

// Start follows metadata in the background, after Open.
func (mgr *Manager) Start() {
	mgr.sup.Go("broker.follow", mgr.follow)
	mgr.schedule.startMoves()
}

// handOverTasks bounds the handovers that are received at a time. Each may hold a state of 16 MiB.
const handOverTasks = 8

// Register makes s accept partitions from other brokers.
func (mgr *Manager) Register(s *rpc.Server) {
	s.Handle(rpc.Endpoint{Method: peer.MethodHandOver, Name: "broker.handover", Handler: mgr.serveHandOver,
		RequestMax: peer.RequestMax, Concurrency: handOverTasks})
	s.Handle(rpc.Endpoint{Method: peer.MethodReady, Name: "broker.ready", Handler: mgr.serveReady})
}

// serveHandOver stores the state that a partition's previous leader has sent ahead of a move, so that the partition can
// open here without asking for it.
func (mgr *Manager) serveHandOver(_ *host.Scope, from *rpc.Peer, p []byte) ([]byte, error) {
	if err := mgr.storage.CheckReady(); err != nil {
		return nil, err
	}
	m, err := peer.DecodeHandOver(p)
	if err != nil || from.Node != m.From {
		return nil, peer.Refuse(peer.CodeInvalid, "from node %d: %v", from.Node, err)
	}
	if !mgr.storage.Handovers.Keep(m) {
		return nil, peer.Refuse(peer.CodeFull, "no memory for the state of stream %d", m.Stream)
	}
	return nil, nil
}

// serveReady tells a broker that is about to move partitions here whether this broker is able to take them.
func (mgr *Manager) serveReady(*host.Scope, *rpc.Peer, []byte) ([]byte, error) {
	return nil, mgr.storage.CheckReady()
}

// failUnlessEnding fails the broker because it could not open or delete a partition, unless the broker is about to end
// anyway. A stop closes the WAL under such work. A broker whose WAL has failed first uploads the records that it has
// acknowledged (rule 15), and failing it now would leave them only in that WAL.
func failUnlessEnding(sc *host.Scope, sup *supervisor.Supervisor, store *storage.Storage, err error) {
	if sc.Err() == nil && !sup.Draining() && store.Log.Err() == nil {
		sup.Fail(err)
	}
}

// closeSyncMax bounds how long a stop waits for appends in flight, which cannot finish without a lease.
const closeSyncMax = time.Second

// Close stops every replica, so that nothing is appended or acknowledged after the storage's last upload.
func (mgr *Manager) Close(sc *host.Scope) {
	all := mgr.allReplicas()
	for _, r := range all {
		r.close(ErrNotLeader)
	}
	for _, r := range all {
		if r.IsOpen() && r.Machine.Wait(sc) != nil {
			return
		}
	}
	// No client waits for a transaction marker, so some may still be in flight. The last upload has to include them.
	sc, cancel := sc.Child(mgr.h.Now().Add(closeSyncMax))
	defer cancel()
	for _, r := range all {
		if r.IsOpen() {
			_, _ = r.Stream.Seal(sc) // after a timeout they stay unacknowledged
		}
	}
}

func (mgr *Manager) allReplicas() (list []*Replica) {
	for _, t := range mgr.topics.All() {
		list = t.Replicas(list)
	}
	return list
}

// DurableEnds implements storage.Streams.
func (mgr *Manager) DurableEnds() map[uint64]int64 {
	ends := map[uint64]int64{}
	for _, r := range mgr.allReplicas() {
		if r.IsOpen() {
			ends[uint64(r.ID)] = r.Stream.DurableEnd()
		}
	}
	return ends
}

// NewShadow implements storage.Streams.
func (mgr *Manager) NewShadow(id stream.ID, _ stream.Epoch, at int64, state []byte) (stream.Shadow, error) {
	kind, lostTo := mgr.records, at
	mgr.meta.Read(func(s *metadata.State) {
		if v, ok := s.PartitionOf(uint64(id)); ok {
			kind, lostTo = mgr.kindOf(s.TopicName(v.Topic), v.Topic), lostUpTo(s, v.Stream)
		}
	})
	shadow, err := kind.NewShadow(at, state)
	if outdater, ok := shadow.(Outdater); ok && err == nil && lostTo > at {
		return &gapShadow{Outdater: outdater, gapEnd: lostTo}, nil
	}
	return shadow, err
}

// forgetTopics makes the internal kinds drop what they store about deleted topics.
func (mgr *Manager) forgetTopics(sc *host.Scope, gone ...*Topic) error {
	if len(gone) == 0 {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(mgr.internal)) {
		if err := mgr.internal[name].ForgetTopic(sc, gone...); err != nil {
			return err
		}
	}
	return nil
}

// reportOffline logs the partitions that are offline because of a hole (unreadable offsets), and the reason. It runs at
// each start.
func (mgr *Manager) reportOffline() {
	type offline struct {
		topic string
		seenPartition
	}
	var list []offline
	mgr.meta.Read(func(s *metadata.State) {
		for _, id := range metadata.Impaired(s) {
			if v, _ := s.PartitionOf(id); v.Holed {
				list = append(list, offline{s.TopicName(v.Topic), seePartition(s, v)})
			}
		}
	})
	for _, p := range list {
		mgr.storage.PartitionLog().Error("partition is offline",
			"topic", p.topic, "partition", p.Partition.Partition, "error", p.why)
	}
}
