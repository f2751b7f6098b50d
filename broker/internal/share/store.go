package share

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
)

// store is the state of one partition of the state topic. It implements coordinator.Store.
type store struct {
	groups    map[string][]entry // sorted by key; never empty
	lastEpoch uint64             // state epochs are never reused, not even after a deletion
	size      uint64             // an upper bound of the snapshot's
	runs      int                // of all entries
	queues    queueTable         // not part of size and runs
}

// emptySize is store.size without groups.
const emptySize = frameHead + frameTail + 2*binary.MaxVarintLen64

func newStore() *store { return &store{groups: map[string][]entry{}, size: emptySize} }

func groupSize(id string) uint64 { return uint64(len(id) + 2*binary.MaxVarintLen32) }

func find(list []entry, key Key) (int, bool) {
	return slices.BinarySearchFunc(list, key, func(e entry, key Key) int { return e.compare(key) })
}

// execute applies a command. It returns a result for each entry, except for kindForgetTopics.
func (s *store) execute(c *command) []result {
	results := make([]result, len(c.entries))
	switch c.kind {
	case kindUpdate, kindReset:
		for i := range c.entries {
			results[i] = s.change(c, c.entries[i])
		}
	case kindSubscribe:
		for i := range c.entries {
			results[i].verdict = s.subscribe(c, c.entries[i].Key)
		}
	case kindDeleteTopics:
		deleted := s.deleteWhere(c.group, inTopics(c.entries))
		for i := range c.entries {
			if !deleted[c.entries[i].Topic] {
				results[i].verdict = absent
			}
		}
	case kindDeleteGroup:
		s.deleteWhere(c.group, func(*entry) bool { return true })
	case kindForgetTopics:
		match := inTopics(c.entries)
		for _, id := range s.groupIDs() {
			s.deleteWhere(id, match)
		}
		s.queues.forget(match)
	}
	return results
}

func (s *store) groupIDs() []string { return slices.Sorted(maps.Keys(s.groups)) }

// change resets, loads or writes one share-partition.
func (s *store) change(c *command, e entry) result {
	var old entry
	at, found := find(s.groups[c.group], e.Key)
	if found {
		old = s.groups[c.group][at]
	}
	switch {
	case c.kind == kindReset:
		e.leaderEpoch, e.stateEpoch, e.sequence = old.leaderEpoch, s.lastEpoch+1, 0
	case e.leaderEpoch < old.leaderEpoch:
		return result{verdict: fenced}
	case e.stateEpoch == 0:
		if e.stateEpoch, e.sequence = s.lastEpoch+1, 0; old.started() {
			e.Progress = old.Progress
		}
	case e.stateEpoch != old.stateEpoch:
		return result{verdict: fenced}
	case e.sequence <= old.sequence: // a duplicate of a write that was retried
		return result{}
	}
	if !s.put(c, e, at, found) {
		return result{verdict: full}
	}
	if e.stateEpoch == old.stateEpoch {
		return result{}
	}
	s.lastEpoch++
	return result{entry: e}
}

// subscribe marks the last partition of a topic for which the group has no state.
func (s *store) subscribe(c *command, last Key) verdict {
	if s.highestPartition(c.group, last.Topic) >= 0 {
		return applied
	}
	at, _ := find(s.groups[c.group], last)
	if !s.put(c, entry{Key: last}, at, false) {
		return full
	}
	return applied
}

// adds reports whether an entry of c would add a share-partition.
func (s *store) adds(c *command, e *entry) bool {
	_, found := find(s.groups[c.group], e.Key)
	return !found && (c.kind == kindUpdate && e.stateEpoch == 0 || c.kind == kindReset || c.kind == kindSubscribe)
}

// put stores e if it fits. New share-partitions get half of the room, so that the others can still record progress.
func (s *store) put(c *command, e entry, at int, replaces bool) bool {
	list, size, limit := s.groups[c.group], s.size+e.size(), c.limit/2
	if replaces {
		size, limit = size-list[at].size(), max(c.limit, s.size)
	} else if len(list) == 0 {
		size += groupSize(c.group)
	}
	if size > limit {
		return false
	}
	s.size = size
	s.runs += len(e.Runs)
	if replaces {
		s.runs -= len(list[at].Runs)
		list[at] = e
	} else {
		s.groups[c.group] = slices.Insert(list, at, e)
	}
	return true
}

func inTopics(entries []entry) func(*entry) bool {
	topics := make(map[[16]byte]bool, len(entries))
	for i := range entries {
		topics[entries[i].Topic] = true
	}
	return func(e *entry) bool { return topics[e.Topic] }
}

// deleteWhere deletes share-partitions of a group and returns their topics.
func (s *store) deleteWhere(id string, match func(*entry) bool) map[[16]byte]bool {
	topics := map[[16]byte]bool{}
	list := slices.DeleteFunc(s.groups[id], func(e entry) bool {
		if !match(&e) {
			return false
		}
		topics[e.Topic], s.size = true, s.size-e.size()
		s.runs -= len(e.Runs)
		return true
	})
	if len(list) > 0 {
		s.groups[id] = list
	} else if len(topics) > 0 {
		delete(s.groups, id)
		s.size -= groupSize(id)
	}
	return topics
}

// describe returns the share-partitions of a group that have a start offset.
func (s *store) describe(id string) (results []result) {
	for _, e := range s.groups[id] {
		if e.started() {
			results = append(results, result{entry: e})
		}
	}
	return results
}

// topics returns an entry for each topic that a group has state for.
func (s *store) topics() (list []entry) {
	seen := map[[16]byte]bool{}
	for _, id := range s.groupIDs() {
		for _, e := range s.groups[id] {
			if !seen[e.Topic] {
				seen[e.Topic], list = true, append(list, entry{Key: Key{Topic: e.Topic}})
			}
		}
	}
	for _, id := range s.queues.ids() {
		if !seen[id.Topic] {
			seen[id.Topic], list = true, append(list, entry{Key: Key{Topic: id.Topic}})
		}
	}
	return list
}

// replay applies a record of the log.
func (s *store) replay(record []byte) ([]result, error) {
	if isQueueCommand(record) {
		c, err := decodeQueueCommand(record)
		if err != nil {
			return nil, err
		}
		return []result{s.executeQueue(&c)}, nil
	}
	c, err := decodeCommand(record)
	if err != nil {
		return nil, err
	}
	return s.execute(&c), nil
}

// Apply implements coordinator.Store.
func (s *store) Apply(record []byte) error {
	_, err := s.replay(record)
	return err
}

// memory estimates the bytes of heap that the state takes, with the copy that checkpoints are made from.
func (s *store) memory() int { return int(s.size)*3 + len(s.groups)*64 + s.runs*16 + s.queues.memory() }

// Outdate implements coordinator.Store. It skips the state epochs that the lost records may have issued.
func (s *store) Outdate() { s.lastEpoch += 1 << 32 }

// Snapshot implements coordinator.Store.
func (s *store) Snapshot() []byte {
	p := binary.AppendUvarint(beginFrame(kindSnapshot), s.lastEpoch)
	p = binary.AppendUvarint(p, uint64(len(s.groups)))
	for _, id := range s.groupIDs() {
		p = appendEntries(appendString(p, id), s.groups[id])
	}
	return endFrame(s.queues.appendTo(p))
}

func restoreStore(snapshot []byte) (*store, error) {
	k, r, err := openFrame(snapshot)
	if err != nil {
		return nil, err
	}
	s, previous := newStore(), ""
	r.bad = k != kindSnapshot
	s.lastEpoch = r.number(math.MaxInt64)
	for n := r.count(); n > 0 && !r.bad; n-- {
		id, list := r.string(), r.entries()
		r.bad = r.bad || len(list) == 0 || len(s.groups) > 0 && id <= previous
		s.groups[id], s.size, previous = list, s.size+groupSize(id), id
		for i, e := range list {
			r.bad = r.bad || e.stateEpoch > s.lastEpoch || i > 0 && list[i-1].compare(e.Key) >= 0
			s.size += e.size()
			s.runs += len(e.Runs)
		}
	}
	s.queues.restore(r, s.lastEpoch)
	return s, r.finish()
}

func startingAt(key Key, offset int64) entry {
	return entry{Key: key, Progress: queue.Progress{Floor: offset}}
}
