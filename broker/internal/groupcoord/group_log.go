package groupcoord

import (
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/groupcoord/offsetlog"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

// What the logs of all partitions of the offsets topic keep for consumers, in bytes.
const (
	recentRecordBytes = 8 << 20
	tombstoneBytes    = 16 << 20
)

// groupLog serves a partition of the offsets topic to consumers. It implements replica.Readable.
type groupLog struct {
	part       *groupPart
	partitions int // of the topic

	// Guarded by the part's mutex.
	log     *offsetlog.Log
	waiters []host.Parker // long polls
}

// Log implements replica.ReadableMachine.
func (g *groupPart) Log() replica.Readable { return &g.readers }

// open starts the log with the state of store, before the coordinator changes it. The store applies only durable
// records, so consumers see no others.
func (l *groupLog) open(store *group.Store, absent []group.Part) {
	g, h := l.part, l.part.gs.h
	l.log = offsetlog.New(store,
		offsetlog.Opening{Epoch: g.Epoch, Written: g.Start > 0, Absent: absent, Now: h.Wall().UnixMilli()},
		offsetlog.Limits{Recent: recentRecordBytes / l.partitions, Tombstones: tombstoneBytes / l.partitions})
	store.Observe(func(c group.Change) {
		l.log.Apply(c, h.Wall().UnixMilli())
		l.wake()
	})
}

// wake ends the waits of all long polls. The caller holds the part's mutex.
func (l *groupLog) wake() {
	for _, p := range l.waiters {
		p.Unpark()
	}
}

// Watch implements replica.Readable.
func (l *groupLog) Watch(p host.Parker) {
	l.part.Locked(func() { l.waiters = append(l.waiters, p) })
}

// Unwatch implements replica.Readable.
func (l *groupLog) Unwatch(p host.Parker) {
	l.part.Locked(func() { l.waiters = slices.DeleteFunc(l.waiters, func(other host.Parker) bool { return other == p }) })
}

// Read implements replica.Readable.
func (l *groupLog) Read(want *replica.ReadRequest) (batches []batch.Batch, end int64, err error) {
	var records []offsetlog.Record
	if l.part.Do(func() {
		end = l.log.End()
		if want.Offset >= 0 && want.Offset < end && !want.NoRecords {
			records = l.log.Read(want.Offset, want.MaxBytes)
		}
	}) != nil {
		return nil, -1, replica.ErrNotLeader
	}
	batches, err = offsetlog.Encode(records, l.part.Epoch, want.MaxBytes, want.Strict)
	return batches, end, err
}

// Find implements replica.Readable.
func (l *groupLog) Find(q *replica.OffsetQuery) error {
	if l.part.Do(func() { q.Found = l.position(q) }) != nil {
		return replica.ErrNotLeader
	}
	return nil
}

func (l *groupLog) position(q *replica.OffsetQuery) replica.Position {
	p := replica.Position{Offset: -1, Timestamp: -1, LeaderEpoch: l.part.Epoch}
	switch {
	case q.Target >= 0:
		p.Offset, p.Timestamp = l.log.FirstSince(q.Target)
	case q.Target == replica.MaxTimestamp:
		p.Offset, p.Timestamp = l.log.Newest()
	case q.Target == replica.Earliest:
		p.Offset, p.LeaderEpoch = 0, 0
	case q.Target == replica.Latest, q.Target == replica.EpochEnd && q.Epoch == l.part.Epoch:
		p.Offset = l.log.End()
	case q.Target == replica.EpochEnd && q.Epoch >= 0 && q.Epoch < l.part.Epoch:
		p.Offset, p.LeaderEpoch = min(offsetlog.EpochStart(q.Epoch+1), l.log.End()), q.Epoch
	}
	if p.Offset < 0 {
		p.LeaderEpoch = -1
	}
	return p
}
