package cluster

import (
	"slices"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim/check"
)

// The names in Result.Work of the events that met acknowledged records which were only in a WAL.
const (
	WorkPendingKills   = "kills with records pending upload"
	WorkPendingLosses  = "silent losses with records pending upload"
	WorkPendingNotices = "notices with records pending upload"
	WorkPendingPauses  = "pauses with records pending upload"
	WorkPendingMoves   = "moves with records pending upload"
)

// ackedEnds has the offset after the newest acknowledged record of each partition. It is for counts, not verdicts.
type ackedEnds []ackedEnd

type ackedEnd struct {
	check.Partition
	end int64
}

func (a *ackedEnds) note(op *check.Op) {
	end := op.Offset + int64(len(op.Values))
	i := slices.IndexFunc(*a, func(x ackedEnd) bool { return x.Partition == op.Partition })
	switch {
	case op.Offset < 0: // its protocol tells none
	case i < 0:
		*a = append(*a, ackedEnd{op.Partition, end})
	default:
		(*a)[i].end = max((*a)[i].end, end)
	}
}

// pendingIn reports whether a range that matches has acknowledged records that no committed upload covers.
func (a ackedEnds) pendingIn(s *metadata.State, matches func(stream uint64, in metadata.WAL) bool) bool {
	for _, acked := range a {
		topic, _ := s.TopicByName(acked.Topic)
		p, known := s.Partition(topic.ID, acked.Index)
		if !known {
			continue
		}
		stream, _ := s.Stream(p.Stream)
		for _, r := range stream.Ranges {
			if r.Frontier >= acked.end || r.End != metadata.Open && r.Frontier >= r.End {
				continue
			}
			if w, _ := s.WAL(r.WAL); matches(p.Stream, w) {
				return true
			}
		}
	}
	return false
}

// countIfPending counts an event of a broker that holds a WAL with such records.
func (n *node) countIfPending(event string) {
	holds := func(_ uint64, in metadata.WAL) bool { return in.Held && in.Holder == n.ID }
	n.r.newest(func(s *metadata.State) {
		if !n.r.calm && n.r.ackedEnds.pendingIn(s, holds) {
			n.r.work.Add(event, 1)
		}
	})
}
