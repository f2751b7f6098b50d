package replica

import (
	"cmp"
	"errors"
	"math"

	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

// Targets of an OffsetQuery. A target of 0 or more asks for the first record with at least that timestamp.
const (
	Latest         = -1 - iota // the end of the log
	Earliest                   // the log start offset
	MaxTimestamp               // the record with the largest timestamp
	EpochEnd                   // the end of the leader epoch OffsetQuery.Epoch
	NoOffset                   // only check that this broker leads the partition
	ImportPosition             // the end of the log, with the source's leader epoch there as Position.Timestamp
)

// OffsetQuery asks for one offset of a partition.
type OffsetQuery struct {
	Topic       *Topic
	Partition   int32
	LeaderEpoch int32 // that the client expects; -1 for any
	Target      int64
	Epoch       int32 // for EpochEnd
	Committed   bool  // the log ends at the last stable offset

	Found Position
	Err   error // a query that already has an error is skipped
}

// Position is a place in a log. A field that is unknown or does not apply is -1.
type Position struct {
	Offset, Timestamp int64
	LeaderEpoch       int32
}

var noPosition = Position{-1, -1, -1}

// FindOffsets sets Found and Err of each query. It waits for partitions that are moving here, but not past until,
// and as AwaitAwake does for those that it has to wake. Results that depend on the newest records are linearizable
// (rule 28). It fails only if sc ends.
func (ps *Partitions) FindOffsets(sc *host.Scope, until host.Time, queries []OffsetQuery) error {
	var lookups timestampLookups
	var waking []*OffsetQuery
	linearizable := false
	for i := range queries {
		q := &queries[i]
		linearizable = linearizable || q.Target != Earliest && q.Target != NoOffset
		q.Found = noPosition
		if q.Err != nil {
			continue
		}
		if p := q.Topic.unopened(q.Partition); p == nil {
			q.Err = ps.findOffset(sc, until, q, &lookups)
		} else if !p.findUnopened(q) {
			q.Topic.Wake(q.Partition)
			waking = append(waking, q)
		}
	}
	for _, q := range waking { // they open together
		q.Err = ps.findOffset(sc, until, q, &lookups)
	}
	if err := lookups.run(ps.h, sc); err != nil {
		return err
	}
	//guard:refuse ConfirmOwnership CanServeReads
	if linearizable && !ps.storage.ConfirmOwnership(sc) || !linearizable && !ps.storage.CanServeReads() {
		for i := range queries {
			queries[i].Found, queries[i].Err = noPosition, cmp.Or(queries[i].Err, ErrNotLeader)
		}
	}
	return nil
}

func (ps *Partitions) findOffset(sc *host.Scope, until host.Time, q *OffsetQuery, lookups *timestampLookups) error {
	if q.Topic.Name == OffsetsTopic {
		return findInOffsetsTopic(sc, until, q)
	}
	p, err := ps.topics.AwaitAwake(sc, q.Topic, q.Partition, until)
	offline := errors.Is(err, ErrStorage) && q.Topic.ReadOnly(q.Partition)
	switch {
	case err == nil && q.Target == EpochEnd:
		q.Found.LeaderEpoch, q.Found.Offset, err = p.epochEnd(q.LeaderEpoch, q.Epoch)
		return err
	case err == nil:
		return p.listOffset(q, lookups)
	case errors.Is(err, ErrInternalTopic) && q.Target != EpochEnd:
		// It looks empty: clients ask for all topics at once, and one error would fail the whole call.
		if q.Target == Latest || q.Target == Earliest {
			q.Found.Offset = 0
		}
	case offline && q.Target == Earliest:
		q.Found.Offset = q.Topic.remains(q.Partition).logStart
	case offline && q.Target == EpochEnd:
		// Clients only compare the end with their position to detect truncation, and nothing was truncated.
		q.Found.LeaderEpoch, q.Found.Offset = q.Epoch, math.MaxInt64
	default:
		return err
	}
	return nil
}

// listOffset answers q from memory, or adds it to lookups if it asks by timestamp, which may need the store.
func (p *Partition) listOffset(q *OffsetQuery, lookups *timestampLookups) error {
	p.syncLogStart()
	m, err := p.marks(q.LeaderEpoch, q.Committed)
	switch {
	case err != nil || q.Target == NoOffset:
	case q.Target == Latest:
		q.Found.Offset, q.Found.LeaderEpoch = m.end, m.epoch
	case q.Target == Earliest:
		q.Found.Offset, q.Found.LeaderEpoch = m.logStart, p.epochAt(m.logStart)
	default:
		*lookups = append(*lookups, timestampLookup{p, m, q})
	}
	return err
}

// marks are a partition's watermarks at one moment.
type marks struct {
	epoch         int32
	logStart, end int64
	maxTimestamp  int64 // -1 if there is no record
}

// marks checks the client's leader epoch and returns the watermarks.
func (p *Partition) marks(current int32, committed bool) (marks, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	//guard:refuse closed
	if p.closed != nil {
		return marks{}, p.closed
	}
	//guard:refuse leaving
	if p.leaving { // somebody else may have appended by now (rule 28)
		return marks{}, ErrNotLeader
	}
	//guard:refuse CheckLeaderEpoch
	if err := p.log.CheckLeaderEpoch(current); err != nil {
		return marks{}, err
	}
	m := marks{epoch: p.log.LeaderEpoch(), logStart: p.log.LogStart(), end: p.log.FetchEnd(committed), maxTimestamp: -1}
	if ts, _, ok := p.log.MaxTimestamp(); ok {
		m.maxTimestamp = ts
	}
	return m, nil
}

func (p *Partition) epochAt(offset int64) int32 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.EpochAt(offset)
}

// epochEnd returns the leader epoch and end offset that OffsetForLeaderEpoch reports for the epoch asked. current is
// the leader epoch that the client expects.
func (p *Partition) epochEnd(current, asked int32) (int32, int64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	//guard:refuse closed
	if p.closed != nil {
		return -1, -1, p.closed
	}
	//guard:refuse leaving
	if p.leaving { // there may be a later epoch by now (rule 28)
		return -1, -1, ErrNotLeader
	}
	//guard:refuse CheckLeaderEpoch
	if err := p.log.CheckLeaderEpoch(current); err != nil {
		return -1, -1, err
	}
	epoch, end := p.log.OffsetForLeaderEpoch(asked)
	return epoch, end, nil
}

// timestampUnpackMax bounds what one look-up by timestamp unpacks, in bytes.
const timestampUnpackMax = 64 << 20

// timestampTasks bounds the concurrent lookups of one request.
const timestampTasks = 32

// timestampLookup is a partition of a request that asks by timestamp.
type timestampLookup struct {
	part  *Partition
	marks marks
	query *OffsetQuery
}

type timestampLookups []timestampLookup

// run fills in the responses, concurrently.
func (l timestampLookups) run(h host.Host, sc *host.Scope) error {
	var decoding host.Mutex
	decoding.Init(h)
	return fanout.Each(sc, h, len(l), timestampTasks, func(sc *host.Scope, i int) error {
		l[i].query.Err = l[i].find(sc, &decoding)
		return sc.Err()
	})
}

// find finds the first record at or after the timestamp, or, for MaxTimestamp, the record with the largest timestamp.
func (l *timestampLookup) find(sc *host.Scope, decoding *host.Mutex) error {
	p, ts, m, out := l.part, l.query.Target, l.marks, &l.query.Found
	if ts == ImportPosition {
		return p.importPosition(sc, m, out)
	}
	search := timestampSearch{stream: p.Stream, start: m.logStart, end: m.end, decoding: decoding}
	var err error
	offset := int64(-1)
	if ts == MaxTimestamp {
		offset, ts, err = search.newest(sc, m.maxTimestamp)
	} else if ts >= 0 {
		offset, ts, err = search.firstSince(sc, ts)
	}
	if err != nil {
		p.ps.h.Log().Error("timestamp lookup failed", "topic", p.name, "partition", p.Index, "error", err)
		return ErrStorage
	}
	if offset >= 0 {
		out.Offset, out.Timestamp, out.LeaderEpoch = offset, ts, p.epochAt(offset)
	}
	return nil
}
