package replica

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"uuid"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Topic is one topic as this broker serves it, copied from metadata. It is replaced whole when metadata
// changes and never written afterwards; its partitions' state lives in their replicas.
type Topic struct {
	Name        string
	ID          uuid.UUID
	Internal    bool // only brokers write it
	Coordinator bool // it is Internal and holds the log of a state machine: its Kind is not Partitions
	Deleting    bool
	keep        bool              // its deletion can be undone
	undeletes   uint32            // how often that has happened
	expiring    bool              // its records have lifetimes; see Topics.SetLifetime
	config      *topicConfig      // never written
	Configs     []metadata.Config // as given by the creator
	Partitions  []Assignment
	requested   metadata.Replicas
}

// Assignment is one partition of a topic: who leads it, and the replica if that is this broker.
type Assignment struct {
	stream      uint64
	Leader      int32 // -1: nobody
	LeaderEpoch int32
	Home        int32    // the broker whose WAL its last range is on
	Broken      bool     // it failed to open, and is not tried again until a loss is accepted
	needsObject bool     // it is Broken for lack of an object, and is also tried when that is back
	givenUp     int      // how many losses of its data an operator has accepted
	Offline     string   // why it is not served anywhere; "" if it is
	remains     remains  // what can be read although it is offline
	Replica     *Replica // nil unless this broker serves it
}

// topicIndex finds topics by name and by id. It is guarded by Topics.mu; its lists are replaced whole.
type topicIndex struct {
	byName  map[string]*Topic
	byID    map[uuid.UUID]*Topic
	sorted  []*Topic // by name, as of the last call of list
	leaving []*Topic // by name: those marked for deletion

	unready    map[uuid.UUID]*Topic // includes every topic for which hasUnready holds
	exclusive  exclusiveIndex
	unsorted   nameLog // changes since the last call of list
	unreported nameLog // changes since the last call of Topics.TakeChanges
}

// nameLog collects the names of the topics that have changed, until reading all topics is about as cheap.
type nameLog struct {
	names    []string
	complete bool // names has every change since the last take; if not, it is empty
}

func (l *nameLog) add(t *Topic, topics int) {
	const slack = 64
	if !l.complete || len(l.names) > topics/2+slack {
		*l = nameLog{}
		return
	}
	l.names = append(l.names, t.Name)
}

// take returns the sorted names and whether they are all, and starts over.
func (l *nameLog) take() (names []string, complete bool) {
	names, complete = l.names, l.complete
	*l = nameLog{complete: true}
	slices.Sort(names)
	return slices.Compact(names), complete
}

func (x *topicIndex) init() {
	x.byName, x.byID, x.unready = map[string]*Topic{}, map[uuid.UUID]*Topic{}, map[uuid.UUID]*Topic{}
	x.exclusive = exclusiveIndex{}
}

// change takes out the topics that are gone and puts in those that have changed. Its cost depends only on those topics
// and the ones marked for deletion, not on the number of all topics.
func (x *topicIndex) change(next, gone []*Topic) {
	if len(next) == 0 && len(gone) == 0 {
		return
	}
	var leaving []*Topic
	for _, t := range gone {
		delete(x.byID, t.ID)
		if x.byName[t.Name].ID == t.ID {
			delete(x.byName, t.Name)
		}
		x.exclusive.set(t, false)
		x.note(t, false)
	}
	for _, t := range next {
		x.byName[t.Name], x.byID[t.ID] = t, t
		if t.Deleting {
			leaving = append(leaving, t)
		}
		x.exclusive.set(t, !t.Deleting)
		x.note(t, t.hasUnready())
	}
	for _, t := range x.leaving {
		if x.byID[t.ID] == t { // the same as before
			leaving = append(leaving, t)
		}
	}
	slices.SortFunc(leaving, compareTopics)
	x.leaving = leaving
}

// note records that t has changed or is gone.
func (x *topicIndex) note(t *Topic, unready bool) {
	x.unsorted.add(t, len(x.byID))
	x.unreported.add(t, len(x.byID))
	if !x.unsorted.complete {
		x.sorted = nil // it would keep deleted topics in memory
	}
	if unready {
		x.unready[t.ID] = t
	} else {
		delete(x.unready, t.ID)
	}
}

// hasUnready reports whether a partition of t is opening on this broker, or has failed to open.
func (t *Topic) hasUnready() bool {
	return slices.ContainsFunc(t.Partitions, func(a Assignment) bool {
		return a.Broken || a.Replica != nil && !a.Replica.IsDormant() && !a.Replica.IsOpen()
	})
}

// served returns by how much a change raises the number of record partitions that this broker serves.
func (x *topicIndex) served(next, gone []*Topic) (more int64) {
	for _, t := range next {
		more += t.servedCount() - x.byID[t.ID].servedCount()
	}
	for _, t := range gone {
		more -= t.servedCount()
	}
	return more
}

// servedCount is len(t.served(nil)) without visiting the replicas; 0 for a nil topic.
func (t *Topic) servedCount() (n int64) {
	if t == nil || t.Coordinator {
		return 0
	}
	for i := range t.Partitions {
		if t.Partitions[i].Replica != nil {
			n++
		}
	}
	return n
}

// served appends this broker's record partitions of t, open or not, to list.
func (t *Topic) served(list []*Partition) []*Partition {
	for i := range t.Partitions {
		if p := t.Partitions[i].Replica.partition(); p != nil {
			list = append(list, p)
		}
	}
	return list
}

// list returns all topics by name. It merges what has changed into the last list.
func (x *topicIndex) list() []*Topic {
	names, complete := x.unsorted.take()
	if !complete {
		x.sorted = slices.SortedFunc(maps.Values(x.byID), compareTopics)
	}
	if len(names) == 0 {
		return x.sorted
	}
	all, rest := make([]*Topic, 0, len(x.byID)), x.sorted
	for _, name := range names {
		at, existed := slices.BinarySearchFunc(rest, name, func(t *Topic, name string) int {
			return strings.Compare(t.Name, name)
		})
		all, rest = append(all, rest[:at]...), rest[at:]
		if existed {
			rest = rest[1:]
		}
		if t := x.byName[name]; t != nil {
			all = append(all, t)
		}
	}
	all = append(all, rest...)
	x.sorted = all
	return all
}

// clone returns a copy whose partitions may be changed until it is published.
func (t *Topic) clone() *Topic {
	c := *t
	c.Partitions = slices.Clone(t.Partitions)
	return &c
}

// Has reports whether there is a partition n of t, whoever serves it.
func (t *Topic) Has(n int32) bool { return n >= 0 && int(n) < len(t.Partitions) }

// RequestedReplicas returns the brokers that a client assigned to partition n, or nil, and its replication factor.
func (t *Topic) RequestedReplicas(n int32) (assigned []int32, factor int) {
	assigned, factor = t.requested.Of(n)
	return assigned, cmp.Or(factor, DefaultReplicationFactor(t.config.MinInsyncReplicas))
}

// DefaultReplicationFactor is the factor of a topic that has none stored. It is above a min.insync.replicas that was
// raised, so that monitors find the topic neither under nor at its minimum ISR.
func DefaultReplicationFactor(minInsyncReplicas int) int {
	if minInsyncReplicas <= 1 {
		return 1
	}
	return min(minInsyncReplicas+1, math.MaxInt16)
}

// partition returns partition n of t if it is open on this broker, or the error that says why it is not.
func (t *Topic) partition(n int32) (*Partition, error) {
	if !t.Has(n) {
		return nil, ErrUnknownPartition
	}
	ref := &t.Partitions[n]
	switch {
	case t.Coordinator:
		return nil, ErrInternalTopic // not written over the wire; see readable for reads
	case ref.Offline != "": // even if the replica is still open here, because the records after the hole are withdrawn
		return nil, ErrStorage
	case ref.Replica != nil && ref.Replica.IsOpen():
		return ref.Replica.partition(), nil
	default: // never LEADER_NOT_AVAILABLE, which is for Metadata: a Java consumer throws on it
		return nil, ErrNotLeader
	}
}

func compareTopics(a, b *Topic) int { return strings.Compare(a.Name, b.Name) }

// topicConfig is a topic's effective settings at one version.
type topicConfig struct {
	topicconfig.Config
	version uint64
	cluster *clustersettings.Effective // supplied the defaults

	overrides topicconfig.Overrides // of the topic
	imported  *metadatapb.Import    // see metadata.Topic.Import

	overlay QueueOverlay // nil for most topics
	shared  *topicConfig // the same settings without the overlay; nil if there is none
}

// configCache remembers recent settings, so that the many topics that were created alike share one topicConfig.
type configCache struct {
	cluster  *clustersettings.Effective
	defaults topicconfig.Overrides // of topics, from cluster
	recent   [16]*topicConfig
	next     int
}

func newConfigCache(cluster *clustersettings.Effective) configCache {
	return configCache{cluster: cluster, defaults: topicconfig.ServerDefaults(cluster)}
}

// of returns the declared settings of a topic. They are the same object as before unless they have changed.
func (c *configCache) of(t *metadata.Topic, before *Topic) *topicConfig {
	if before != nil && before.config.version == t.ConfigVersion && before.config.cluster == c.cluster &&
		before.config.imported == t.Import {
		return before.config.withoutOverlay()
	}
	for _, known := range &c.recent {
		if known != nil && known.version == t.ConfigVersion && slices.Equal(known.overrides, t.Configs) &&
			known.imported == t.Import {
			return known
		}
	}
	config := &topicConfig{
		Config: topicconfig.Resolve(t.Configs, c.defaults), version: t.ConfigVersion, cluster: c.cluster,
		overrides: t.Configs, imported: t.Import,
	}
	c.recent[c.next] = config
	c.next = (c.next + 1) % len(c.recent)
	return config
}

// Config returns the topic's effective settings. The caller must not change them.
func (t *Topic) Config() *topicconfig.Config { return &t.config.Config }

// Config returns the effective settings of the partition's topic. The caller must not change them.
func (p *Partition) Config() *topicconfig.Config { return &p.limits().Config }

// Replicas appends this broker's replicas of t, open or not, to list.
func (t *Topic) Replicas(list []*Replica) []*Replica {
	for i := range t.Partitions {
		if r := t.Partitions[i].Replica; r != nil {
			list = append(list, r)
		}
	}
	return list
}

// dropBroken removes the replicas that failed to open because their streams are unreadable, and marks their partitions
// Broken.
func (t *Topic) dropBroken() {
	for i := range t.Partitions {
		ref := &t.Partitions[i]
		if r := ref.Replica; r != nil && r.IsBroken() {
			ref.remains = remains{logStart: r.logStart, end: r.Start}
			ref.Broken, ref.givenUp, ref.needsObject, ref.Replica = true, r.givenUp, r.needsObject, nil
			if !t.Coordinator { // a coordinator reports it to its own clients
				ref.Offline = r.broken
			}
		}
	}
}
