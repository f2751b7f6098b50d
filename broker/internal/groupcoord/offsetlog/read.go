package offsetlog

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/broker/internal/groupcoord/group"
)

// readRecordsMax bounds one read, because the coordinator is locked meanwhile.
const readRecordsMax = 4096

// entry is the latest record of one key.
type entry struct {
	group *groupKeys
	topic *topicKeys // nil for the group's metadata
	slot  slot
}

func compareEntries(a, b entry) int { return cmp.Compare(a.slot.offset, b.slot.offset) }

// entries yields the latest record of every key, in no order of offsets.
func (l *Log) entries(yield func(entry) bool) {
	for _, g := range l.groups {
		if g.metadata.offset >= 0 && !yield(entry{g, nil, g.metadata}) {
			return
		}
		for i := range g.topics {
			for _, s := range g.topics[i].slots {
				if !yield(entry{g, &g.topics[i], s}) {
					return
				}
			}
		}
	}
}

// recentStart is the offset below which the log is compacted.
func (l *Log) recentStart() int64 { return l.next - int64(len(l.recent)) }

// Read returns the next records from an offset on: at least one if that is below End, and about maxBytes of them.
func (l *Log) Read(from int64, maxBytes int) (records []Record) {
	add := func(r Record) (full bool) {
		records = append(records, r)
		maxBytes -= r.size()
		return maxBytes <= 0 || len(records) == readRecordsMax
	}
	for _, e := range l.compacted(from) {
		if add(l.record(e)) {
			return records
		}
	}
	skip := min(max(from-l.recentStart(), 0), int64(len(l.recent)))
	for _, r := range l.recent[skip:] {
		if add(r) {
			break
		}
	}
	return records
}

// compacted returns the first readRecordsMax entries from an offset up to the recent records. It scans all keys, which
// takes milliseconds for a million; an index by offset would double the log's memory and slow every commit.
func (l *Log) compacted(from int64) (list []entry) {
	below := l.recentStart()
	if max(from, l.first) >= below {
		return nil
	}
	for e := range l.entries {
		if e.slot.offset < from || e.slot.offset >= below {
			continue
		}
		list = append(list, e)
		if len(list) == 2*readRecordsMax {
			slices.SortFunc(list, compareEntries)
			list, below = list[:readRecordsMax], list[readRecordsMax].slot.offset
		}
	}
	slices.SortFunc(list, compareEntries)
	return list[:min(len(list), readRecordsMax)]
}

// record looks up the value of an entry.
func (l *Log) record(e entry) Record {
	c := group.Change{Group: e.group.id}
	switch {
	case e.topic == nil && e.slot.tombstone:
		c.Kind = group.GroupDeleted
	case e.topic == nil:
		c.Kind, c.Membership = group.MembershipChanged, e.group.membership
	case e.slot.tombstone:
		c.Kind, c.Offset = group.OffsetDeleted, group.Offset{Topic: e.topic.name, Partition: e.slot.partition}
	default:
		c.Kind = group.OffsetCommitted
		part := group.Part{Topic: e.topic.name, TopicID: e.topic.id, Partition: e.slot.partition}
		stored, _ := l.store.Offset(c.Group, part)
		c.Offset = stored.RepeatedAt(e.slot.timestamp) // the store does not show the times of repeated commits
	}
	return Record{Offset: e.slot.offset, Timestamp: e.slot.timestamp, change: c}
}

// timestamps yields the offset and the timestamp of every record, in no order.
func (l *Log) timestamps(yield func(offset, timestamp int64) bool) {
	recent := l.recentStart()
	for e := range l.entries {
		if e.slot.offset < recent && !yield(e.slot.offset, e.slot.timestamp) {
			return
		}
	}
	for i := range l.recent {
		if !yield(l.recent[i].Offset, l.recent[i].Timestamp) {
			return
		}
	}
}

// FirstSince returns the first record whose timestamp is at least since, or -1 and -1.
func (l *Log) FirstSince(since int64) (offset, timestamp int64) {
	offset, timestamp = -1, -1
	for o, t := range l.timestamps {
		if t >= since && (offset < 0 || o < offset) {
			offset, timestamp = o, t
		}
	}
	return offset, timestamp
}

// Newest returns the first record with the largest timestamp, or -1 and -1.
func (l *Log) Newest() (offset, timestamp int64) {
	offset, timestamp = -1, -1
	for o, t := range l.timestamps {
		if t > timestamp || t == timestamp && o < offset {
			offset, timestamp = o, t
		}
	}
	return offset, timestamp
}
