package offsetlog

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/groupcoord/group"
)

const (
	// epochShift gives each leader epoch 2^40 offsets, which last three years at 10,000 records a second.
	epochShift = 40
	epochMask  = 1<<(63-epochShift) - 1

	// tombstoneRetention is Kafka's default delete.retention.ms.
	tombstoneRetention = 24 * time.Hour
	sweepInterval      = time.Hour

	// What the parts of a Log take in memory, without their strings.
	slotBytes   = 24
	keysBytes   = 128
	recordBytes = 144
)

// Limits bound what a Log keeps beyond the latest value of each key, in bytes.
type Limits struct {
	Recent     int // the newest records, which are not compacted
	Tombstones int // allowed on top of the store's recent peak size, so that a mass deletion reaches every live reader
}

// Log is one partition of __consumer_offsets during one leader epoch.
type Log struct {
	store  *group.Store
	limits Limits
	first  int64 // the lowest offset of this leader epoch
	next   int64

	byID   map[string]*groupKeys
	groups []*groupKeys

	recent      []Record // at consecutive offsets up to next
	recentBytes int

	tombstoneBytes int   // overestimates until the next sweep
	peakState      int   // the store's largest size since sweptAt
	sweptAt        int64 // Unix milliseconds
}

// groupKeys has the latest record of each key of a group.
type groupKeys struct {
	id         string
	metadata   slot              // its offset is -1 if there is no such record
	membership *group.Membership // the value of that record; the store may have a rebalance in progress instead
	topics     []topicKeys       // by name and id
}

// topicKeys has the slots of one topic. Kafka's keys have no topic id, so a partition is in only one of a name's lists.
type topicKeys struct {
	name  string
	id    [16]byte
	slots []slot // by partition
}

// slot locates the latest record of a key.
type slot struct {
	offset, timestamp int64
	partition         int32
	tombstone         bool
}

// Opening describes the start of a leader epoch.
type Opening struct {
	Epoch   int32
	Written bool         // earlier epochs have stored records
	Absent  []group.Part // topics that have offsets in the store and no longer exist
	Now     int64        // Unix milliseconds
}

// New returns a log that begins with the state of store. The caller passes the store's later changes to Apply.
func New(store *group.Store, o Opening, limits Limits) *Log {
	first := EpochStart(o.Epoch)
	l := &Log{store: store, limits: limits, first: first, next: first, byID: map[string]*groupKeys{}, sweptAt: o.Now}
	absent := map[group.Part]bool{}
	for _, t := range o.Absent {
		absent[t] = true
	}
	for _, id := range store.Groups() {
		if m := store.Membership(id); m != nil {
			l.index(group.Change{Kind: group.MembershipChanged, Group: id, Membership: m}, m.Since)
		}
		offsets := store.Offsets(id)
		for _, stale := range []bool{true, false} { // the offsets of a recreated topic replace those of the deleted one
			for _, x := range offsets {
				if absent[group.Part{Topic: x.Topic, TopicID: x.TopicID}] == stale {
					l.index(group.Change{Kind: group.OffsetCommitted, Group: id, Offset: x}, x.Committed)
				}
			}
		}
	}
	l.peakState = store.Size()
	// The store is empty but earlier epochs had records. End must not fall below theirs, and needs a record before it, so
	// this adds a tombstone for a key that no group has.
	if l.next == first && o.Written {
		l.append(group.Change{Kind: group.OffsetDeleted, Offset: group.Offset{Partition: -1}}, o.Now)
	}
	return l
}

// EpochStart returns the lowest offset of a leader epoch.
func EpochStart(epoch int32) int64 { return int64(epoch&epochMask) << epochShift }

// End returns the high watermark.
func (l *Log) End() int64 {
	if l.next == l.first {
		return 0
	}
	return l.next
}

// Apply adds the records that Kafka would write for a change of the store. now is in Unix milliseconds.
func (l *Log) Apply(c group.Change, now int64) {
	g := l.byID[c.Group]
	switch {
	case c.Kind == group.OffsetCommitted:
		l.append(c, c.Offset.Committed)
	case c.Membership != nil:
		if len(c.Membership.Members) == 0 || c.Membership.Leader != "" { // a rebalance shows once it has an assignment
			l.append(c, c.Membership.Since)
		}
	case g == nil: // readers have never seen the group
	case c.Kind == group.OffsetDeleted && g.hasOffset(c.Offset.Part()):
		l.append(c, now)
	case c.Kind == group.MembershipChanged && g.membership != nil: // it has moved to another group protocol
		l.append(group.Change{Kind: group.GroupDeleted, Group: g.id}, now)
	case c.Kind == group.GroupDeleted:
		l.deleteGroup(g, now)
	}
	l.peakState = max(l.peakState, l.store.Size())
	due := now-l.sweptAt >= sweepInterval.Milliseconds() || now < l.sweptAt // the wall clock may step back
	if due {
		l.sweptAt, l.peakState = now, l.store.Size()
	}
	if limit := l.limits.Tombstones + l.peakState; l.tombstoneBytes > limit {
		l.sweep(now, limit/2)
	} else if due && l.tombstoneBytes > 0 {
		l.sweep(now, limit)
	}
}

func (l *Log) deleteGroup(g *groupKeys, now int64) {
	for _, t := range g.topics {
		for _, s := range t.slots {
			if !s.tombstone {
				o := group.Offset{Topic: t.name, TopicID: t.id, Partition: s.partition}
				l.append(group.Change{Kind: group.OffsetDeleted, Group: g.id, Offset: o}, now)
			}
		}
	}
	l.append(group.Change{Kind: group.GroupDeleted, Group: g.id}, now)
}

// append adds a record to the recent ones. The newest stays whatever its size.
func (l *Log) append(c group.Change, timestamp int64) {
	r := Record{Offset: l.next, Timestamp: timestamp, change: c}
	l.index(c, timestamp)
	l.recent = append(l.recent, r)
	l.recentBytes += recordBytes + r.size()
	for l.recentBytes > l.limits.Recent && len(l.recent) > 1 {
		l.recentBytes -= recordBytes + l.recent[0].size()
		l.recent[0] = Record{}
		l.recent = l.recent[1:]
	}
}

// index gives a change the next offset, and makes it the latest record of its key.
func (l *Log) index(c group.Change, timestamp int64) {
	g := l.byID[c.Group]
	if g == nil {
		g = &groupKeys{id: c.Group, metadata: slot{offset: -1}}
		l.byID[g.id] = g
		l.groups = append(l.groups, g)
	}
	s := slot{l.next, timestamp, c.Offset.Partition, c.Kind == group.OffsetDeleted || c.Kind == group.GroupDeleted}
	l.next++
	var t *topicKeys
	if c.Kind == group.OffsetCommitted || c.Kind == group.OffsetDeleted {
		t = g.put(c.Offset.Part(), s)
	} else {
		g.metadata, g.membership = s, c.Membership
	}
	if s.tombstone {
		l.tombstoneBytes += g.tombstoneBytes(t)
	}
}

// put replaces the slot of a partition, and returns the list that has it.
func (g *groupKeys) put(p group.Part, s slot) *topicKeys {
	at, found := g.findTopic(p)
	if !found {
		g.topics = slices.Insert(g.topics, at, topicKeys{name: p.Topic, id: p.TopicID})
	}
	first, _ := g.findTopic(group.Part{Topic: p.Topic})
	for i := first; i < len(g.topics) && g.topics[i].name == p.Topic; i++ {
		t := &g.topics[i]
		switch j, has := t.find(p.Partition); {
		case i == at && has:
			t.slots[j] = s
		case i == at:
			t.slots = slices.Insert(t.slots, j, s)
		case has:
			t.slots = slices.Delete(t.slots, j, j+1)
		}
	}
	return &g.topics[at]
}

func (g *groupKeys) findTopic(p group.Part) (int, bool) {
	return slices.BinarySearchFunc(g.topics, p, func(t topicKeys, p group.Part) int {
		return cmp.Or(cmp.Compare(t.name, p.Topic), bytes.Compare(t.id[:], p.TopicID[:]))
	})
}

func (t *topicKeys) find(partition int32) (int, bool) {
	return slices.BinarySearchFunc(t.slots, partition, func(s slot, n int32) int { return cmp.Compare(s.partition, n) })
}

// hasOffset reports whether the latest record of a partition is a commit for this incarnation of its topic.
func (g *groupKeys) hasOffset(p group.Part) bool {
	i, found := g.findTopic(p)
	if !found {
		return false
	}
	j, found := g.topics[i].find(p.Partition)
	return found && !g.topics[i].slots[j].tombstone
}

// tombstoneBytes is the memory that one tombstone of topic t keeps in use. A nil t stands for the tombstone of the
// group's metadata.
func (g *groupKeys) tombstoneBytes(t *topicKeys) int {
	if t == nil {
		return keysBytes + len(g.id)
	}
	return slotBytes + (keysBytes+len(g.id)+len(t.name))/len(t.slots)
}

// sweep drops the tombstones that are past their retention, and the oldest others until the rest fit in room bytes.
func (l *Log) sweep(now int64, room int) {
	var tombstones []entry
	for e := range l.entries {
		if e.slot.tombstone {
			tombstones = append(tombstones, e)
		}
	}
	slices.SortFunc(tombstones, compareEntries)
	keepFrom := l.next
	l.tombstoneBytes = 0
	for _, e := range slices.Backward(tombstones) {
		size := l.tombstoneBytes + e.group.tombstoneBytes(e.topic)
		if size > room || now-e.slot.timestamp > tombstoneRetention.Milliseconds() {
			break
		}
		keepFrom, l.tombstoneBytes = e.slot.offset, size
	}
	l.groups = slices.DeleteFunc(l.groups, func(g *groupKeys) bool {
		empty := g.dropTombstones(keepFrom)
		if empty {
			delete(l.byID, g.id)
		}
		return empty
	})
}

// dropTombstones removes the tombstones below an offset, and reports whether the group has no key left.
func (g *groupKeys) dropTombstones(below int64) (empty bool) {
	expired := func(s slot) bool { return s.tombstone && s.offset < below }
	if expired(g.metadata) {
		g.metadata = slot{offset: -1}
	}
	for i := range g.topics {
		t := &g.topics[i]
		if slices.ContainsFunc(t.slots, expired) {
			t.slots = slices.Clone(slices.DeleteFunc(t.slots, expired)) // the copy frees the room
		}
	}
	g.topics = slices.DeleteFunc(g.topics, func(t topicKeys) bool { return len(t.slots) == 0 })
	return len(g.topics) == 0 && g.metadata.offset < 0
}
