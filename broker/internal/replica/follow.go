package replica

import (
	"cmp"
	"errors"
	"slices"
	"uuid"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// follow is the task "broker.follow", which keeps the broker's topics in step with metadata. It opens the partitions
// that this broker is to lead, closes those that it has lost or whose topic is being deleted, and forgets deleted
// topics. An error ends the task and the broker, which would otherwise go on serving from an outdated view.
func (mgr *Manager) follow(sc *host.Scope) error {
	seen, reopenAt := mgr.topics.appliedIndex(), mgr.h.Now().Add(reopenEvery)
	for {
		index, err := mgr.meta.Wait(sc, seen, reopenAt)
		if err != nil && (sc.Err() != nil || !errors.Is(err, host.ErrTimeout)) {
			return nil // the metadata service or the broker has ended, which is handled elsewhere
		}
		seen = max(seen, index)
		err = mgr.followOnce(sc, seen)
		if err == nil && mgr.h.Now() >= reopenAt {
			err = mgr.reopenRepaired(sc)
			reopenAt = mgr.h.Now().Add(reopenEvery)
		}
		if err != nil {
			failUnlessEnding(sc, mgr.sup, mgr.storage, err)
			return nil
		}
	}
}

// followOnce brings the broker up to date with metadata at index or later. It looks only at what has changed since its
// last call, because most commands commit objects and change no topic, and a move changes one partition.
func (mgr *Manager) followOnce(sc *host.Scope, index uint64) error {
	var changed []seenTopic
	var moved []seenPartition
	var absent []uuid.UUID
	var purged []*Topic
	var all, reconfigured bool
	leaving := mgr.topics.leavingTopics()
	shape := mgr.shape
	mgr.meta.Read(func(s *metadata.State) {
		index, _ = s.Index()
		mgr.topics.entities.Store(s.Entities().Version())
		mgr.topics.noteRacks(s)
		shape = s.Shape()
		reconfigured = mgr.adoptSettings(s)
		if reconfigured {
			changed, all = seeTopics(s), true
		} else if shape > mgr.shape {
			changed, moved, absent, all = look(s, mgr.shape)
		}
		purged = mgr.kept.update(s, changed, absent, all)
	})
	// Also if the entities' version is the same: a snapshot from the controllers raises the version of every kind to it.
	if mgr.topics.overlays != nil {
		mgr.topics.overlays.FollowEntities()
	}
	if shape == mgr.shape && !reconfigured && len(leaving) == 0 {
		mgr.sup.MarkStarted()
		mgr.topics.advance(index)
		return nil
	}
	mgr.sup.InjectDelay(sc, "broker.follow.late")
	if err := mgr.dropEarlierLives(sc, changed); err != nil {
		return err
	}
	counters := mgr.topics.counters
	c := &change{index: index, awake: int(counters.Partitions.Load() - counters.DormantPartitions.Load())}
	for i := range changed {
		mgr.buildTopic(&changed[i], c)
	}
	mgr.patchTopics(moved, c)
	c.gone = mgr.gone(c.next, absent, all)
	c.forgotten = append(mgr.kept.toForget(c.gone), purged...)
	if err := mgr.schedule.apply(sc, c); err != nil {
		return err
	}
	mgr.shape = shape
	if err := mgr.schedule.delete(sc, c); err != nil {
		return err
	}
	mgr.dropGone(c.forgotten)
	return nil
}

// adoptSettings reports whether the cluster's settings have changed, and with them perhaps those of every topic.
func (mgr *Manager) adoptSettings(s *metadata.State) bool {
	settings := mgr.topics.settings.In(s)
	if mgr.topics.cluster.Swap(settings) == settings {
		return false
	}
	mgr.configs = newConfigCache(settings)
	return true
}

// seenTopic is a copy of a topic and its partitions, taken in one read of the metadata.
type seenTopic struct {
	metadata.Topic
	parts []seenPartition
}

// seenPartition is a copy of a partition, taken in one read of the metadata.
type seenPartition struct {
	metadata.Partition
	why  string  // why it cannot be served, or ""
	left remains // what can be read nevertheless
	home int32   // the broker whose WAL its last range is on

	repaired bool // it failed to open for lack of an object, and is to be tried again

	// See metadata.Quiescent.
	quiescent bool
	newest    int64
}

// look returns what has changed in metadata after the index since: the topics that changed as a whole, the changed
// partitions of other topics, and the ids of deleted topics. If all is true, changed holds every topic.
func look(
	s *metadata.State, since uint64,
) (changed []seenTopic, moved []seenPartition, absent []uuid.UUID, all bool) {
	ids, partitions, all := s.Changes(since)
	for _, id := range ids {
		if t, ok := s.Topic(id); ok {
			changed = append(changed, seeTopic(s, t))
		} else {
			absent = append(absent, id)
		}
	}
	for _, v := range partitions {
		moved = append(moved, seePartition(s, v))
	}
	return changed, moved, absent, all
}

// seeTopics copies all topics out of the metadata.
func seeTopics(s *metadata.State) []seenTopic {
	topics := s.Topics()
	list := make([]seenTopic, len(topics))
	for i, t := range topics {
		list[i] = seeTopic(s, t)
	}
	return list
}

func seeTopic(s *metadata.State, t metadata.Topic) seenTopic {
	seen := seenTopic{Topic: t, parts: make([]seenPartition, len(t.Streams))}
	for p, id := range t.Streams {
		v, _ := s.PartitionOf(id)
		seen.parts[p] = seePartition(s, v)
	}
	return seen
}

func seePartition(s *metadata.State, v metadata.Partition) seenPartition {
	seen := seenPartition{Partition: v}
	if w, ok := s.WAL(v.WAL); ok {
		seen.home = w.Broker
	}
	seen.newest, seen.quiescent = metadata.Quiescent(s, v.Stream)
	if v.Holed {
		if st, ok := s.Stream(v.Stream); ok {
			seen.why, seen.left = holeText(st), belowHole(&st)
		}
	}
	return seen
}

// holeText says why a stream is offline: the reason of its last hole (unreadable offsets) whose loss no operator has
// accepted.
func holeText(st metadata.Stream) string {
	for _, v := range slices.Backward(st.Holes) {
		if h := v; !h.Accepted {
			return h.Why
		}
	}
	return "lost offsets were recorded"
}

// buildTopic adds the broker's copy of a topic to c, keeping the replicas it serves already.
func (mgr *Manager) buildTopic(seen *seenTopic, c *change) {
	t := &Topic{
		Name: seen.Name, ID: seen.ID, Deleting: seen.Deleting, expiring: mgr.topics.lifetimeOf(seen.Name) != nil,
		Internal: IsInternal(seen.Name, seen.ID), Coordinator: mgr.kindOf(seen.Name, seen.ID) != mgr.records,
		Partitions: make([]Assignment, len(seen.parts)), requested: seen.Replicas,
		keep: seen.Keep, undeletes: seen.Undeletes,
	}
	before := mgr.topics.ByID(seen.ID)
	t.config = mgr.topics.withOverlay(&seen.Topic, mgr.configs.of(&seen.Topic, before), before)
	t.Configs = t.config.overrides
	for i := range seen.parts {
		mgr.assign(t, before, &seen.parts[i], c)
	}
	c.next = append(c.next, t)
}

// patchTopics adds to c copies of the topics of moved, which is ordered by topic, with only those partitions rebuilt.
func (mgr *Manager) patchTopics(moved []seenPartition, c *change) {
	var t, before *Topic
	for i := range moved {
		if t == nil || t.ID != moved[i].Topic {
			before = mgr.topics.ByID(moved[i].Topic)
			t = before.clone()
			c.next = append(c.next, t)
		}
		mgr.assign(t, before, &moved[i], c)
	}
}

// assign sets one partition of t, which replaces before, and adds the replicas to open and to close to c.
func (mgr *Manager) assign(t, before *Topic, seen *seenPartition, c *change) {
	v := &seen.Partition
	ref := &t.Partitions[v.Partition]
	*ref = Assignment{stream: v.Stream, Leader: -1, LeaderEpoch: v.LeaderEpoch, Home: seen.home,
		Offline: seen.why, remains: seen.left, givenUp: v.GivenUp}
	if v.Owned {
		ref.Leader = v.Owner
	}
	mine := ref.Offline == "" && mgr.leads(v)
	if before != nil && before.Has(v.Partition) {
		was := &before.Partitions[v.Partition]
		same, keep := mgr.schedule.continues(was, v)
		if keep {
			ref.Replica = was.Replica
		} else if was.Replica != nil {
			c.leavers = append(c.leavers, was.Replica)
		}
		if p := ref.Replica.partition(); p != nil && before.config != t.config {
			p.setConfig(t.config)
		}
		// A partition that failed to open stays offline until it has a new range, another loss is accepted, or its missing
		// object may be back.
		if was.Broken && same && was.givenUp == v.GivenUp && !seen.repaired {
			ref.Offline, ref.Broken, ref.needsObject = cmp.Or(was.Offline, ref.Offline), true, was.needsObject
			ref.remains = remains{logStart: v.LogStart, end: was.remains.end}
			mine = false
		}
	}
	if mine && ref.Replica == nil && !t.Deleting {
		ref.Replica = mgr.newReplica(t, v.Partition, v)
		if mgr.staysDormant(t, seen, c) {
			ref.Replica.partition().makeDormant()
			c.toWarm = c.toWarm || ref.Replica.wantsWarming()
			return
		}
		ref.Replica.prepareOpening(mgr.h)
		if before != nil && before.Has(v.Partition) && before.Partitions[v.Partition].Broken {
			c.reopenings = append(c.reopenings, ref.Replica)
			return
		}
		c.openings = append(c.openings, ref.Replica)
	}
}

// leads reports whether this broker is to serve a partition, from its WAL.
func (mgr *Manager) leads(v *metadata.Partition) bool {
	owned := v.Owned && v.Owner == mgr.member.NodeID && v.OwnerEpoch == mgr.member.Epoch
	return owned && v.WAL == mgr.storage.WALID
}

func (mgr *Manager) newReplica(t *Topic, index int32, v *metadata.Partition) *Replica {
	r := &Replica{topic: t.ID, name: t.Name, kind: mgr.kindOf(t.Name, t.ID), Index: index, ID: stream.ID(v.Stream),
		Epoch: v.LeaderEpoch, Start: v.Start, logStart: v.LogStart, givenUp: v.GivenUp}
	r.openMu.Init(mgr.h)
	r.Machine = r.kind.NewMachine(t, r)
	return r
}

// gone returns the topics that requests still see but that metadata no longer has, sorted by name. If all is true, next
// holds every existing topic, and gone returns the others. Otherwise it returns those named in absent.
func (mgr *Manager) gone(next []*Topic, absent []uuid.UUID, all bool) []*Topic {
	var list []*Topic
	if !all {
		for _, id := range absent {
			if t := mgr.topics.ByID(id); t != nil {
				list = append(list, t)
			}
		}
		slices.SortFunc(list, compareTopics)
		return list
	}
	kept := make(map[uuid.UUID]bool, len(next))
	for _, t := range next {
		kept[t.ID] = true
	}
	for _, t := range mgr.topics.All() {
		if !kept[t.ID] {
			list = append(list, t)
		}
	}
	return list
}

// dropGone forgets the streams of topics that are not there any more.
func (mgr *Manager) dropGone(gone []*Topic) {
	var ids []stream.ID
	for _, t := range gone {
		for i := range t.Partitions {
			ids = append(ids, stream.ID(t.Partitions[i].stream))
		}
	}
	mgr.storage.Engine.DropAll(ids)
}
