package replica

import (
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/probe"
)

// This file serves what idle consumers and monitoring tools ask of a dormant partition, so that they do not wake it.
// The callers check the fence afterwards, as for an open partition (rule 28).

// checkUnopened checks that this broker still leads p, in the leader epoch that the client expects; -1 accepts any. A
// move closes a partition that is not open, before the next leader can append.
func (p *Partition) checkUnopened(leaderEpoch int32) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	//guard:refuse closed
	if p.closed != nil {
		return p.closed
	}
	//guard:refuse checkLeaderEpoch
	return p.checkLeaderEpoch(leaderEpoch)
}

// checkLeaderEpoch compares the leader epoch that a client expects with the replica's; -1 accepts any.
func (r *Replica) checkLeaderEpoch(expected int32) error {
	switch {
	case expected >= 0 && expected < r.Epoch:
		return partition.ErrFencedLeaderEpoch
	case expected > r.Epoch:
		return partition.ErrUnknownLeaderEpoch
	}
	return nil
}

// readUnopened is Fetch.Read for a partition that is not open. A long poll watches the partition as usual. A read of
// records wakes it, and treats them like any others that are being loaded from the store: the response has no error,
// and does not keep the records of other partitions waiting.
func (f *Fetch) readUnopened(t *Topic, p *Partition, want *ReadRequest, out *ReadResult) error {
	if err := p.checkUnopened(want.LeaderEpoch); err != nil {
		return err
	}
	out.HighWatermark = p.Start
	out.LastStable = p.Start
	out.LogStart = p.logStart
	switch {
	case want.Offset < p.logStart || want.Offset > p.Start:
		f.outOfRange = true
		return partition.ErrOffsetOutOfRange
	case want.Offset == p.Start:
		probe.Hit(probe.BrokerDormantFetched)
	case want.NoRecords:
		t.Wake(p.Index)
		out.Truncated = true
		f.truncated = true
	default:
		t.Wake(p.Index)
		f.noteLoading(want.Strict)
		f.missed = true
	}
	f.parts = append(f.parts, partitionRead{p: p})
	return nil
}

// AwaitWake has a poll make another pass when partition n, which began dormant, has opened.
func (f *Fetch) AwaitWake(t *Topic, n int32) {
	f.parts = append(f.parts, partitionRead{p: t.Partitions[n].Replica.partition()})
}

// wakePolls wakes the long polls that have waited for p to open.
func (p *Partition) wakePolls() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wakeLocked()
}

// findUnopened answers q for a partition that is not open. It reports false if that takes the partition's state or its
// records.
func (p *Partition) findUnopened(q *OffsetQuery) (answered bool) {
	q.Err = p.checkUnopened(q.LeaderEpoch)
	empty := p.logStart == p.Start
	switch {
	case q.Err != nil || q.Target == NoOffset:
	case q.Target == Latest || q.Target == Earliest && empty:
		q.Found.Offset = p.Start
		q.Found.LeaderEpoch = p.Epoch
	case q.Target == Earliest:
		epoch, known := p.storedEpochAt(p.logStart)
		if !known {
			return false
		}
		q.Found.Offset = p.logStart
		q.Found.LeaderEpoch = epoch
	case q.Target == EpochEnd:
		return p.findEpochEnd(q)
	default: // a search by timestamp finds nothing in an empty log
		return empty && q.Target != ImportPosition
	}
	return true
}

// findEpochEnd answers for the epochs from that of the last record on. After a failover, every consumer at the end of
// the log asks for one of those.
func (p *Partition) findEpochEnd(q *OffsetQuery) (answered bool) {
	if q.Epoch < 0 || q.Epoch > p.Epoch {
		return true
	}
	found := q.Epoch
	if q.Epoch < p.Epoch && p.logStart < p.Start {
		last, known := p.storedEpochAt(p.Start - 1)
		if !known || last > q.Epoch {
			return false
		}
		found = last
	}
	q.Found.Offset = p.Start
	q.Found.LeaderEpoch = found
	return true
}

func (p *Partition) storedEpochAt(offset int64) (epoch int32, known bool) {
	p.ps.meta.Read(func(s *metadata.State) { epoch, known = metadata.EpochAt(s, uint64(p.ID), offset) })
	return epoch, known
}
