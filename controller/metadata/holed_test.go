package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// The owner has answered the seal, and may never append again. Would the move wait for the hole, it would be late, and
// the owner fenced for it.
func TestAMoveEndsAlthoughAHoleIsFoundInIt(t *testing.T) {
	for name, to := range map[string]int64{"of known size": 7, "up to the end": -1} {
		w := newWorld(t)
		e := w.broker(1, 1)
		w.broker(2, 2)
		s := w.topic("t", 10, 1)[0]
		w.ok(begin(s, 0, ptr(2)))
		w.ok(&metadatapb.MarkHole{Wal: uid(1), Generation: 1, Stream: s, From: 5, To: to, Why: "bad block"})
		w.no(metadatapb.Refusal_REFUSAL_BELOW_COMMITTED, &metadatapb.SealAndOpen{Stream: s, End: -1, To: ptr(2)})
		r := w.ok(&metadatapb.SealAndOpen{Stream: s, End: 9, To: ptr(2)}).GetRange()
		require.False(t, r.GetOpen(), "%s: nothing is opened behind a hole", name)
		require.Empty(t, w.s.Moves())
		require.Empty(t, w.s.Unowned(), "%s: it waits for an operator", name)

		w.ok(commit(1, e, 1, 1, 1, entry(s, 0, 0, 5)))
		w.ok(&metadatapb.Quarantine{Wal: uid(1), Generation: 1, Stream: s, Seq: 2, Size: 1})
		if to > 0 {
			w.ok(commit(1, e, 1, 1, 3, entry(s, 0, 7, 9)))
		}
		require.Empty(t, w.s.Owed(id(1)), name)
		w.ok(&metadatapb.AcceptLoss{Stream: s, Operator: "me", NextStart: 9})
		require.Len(t, w.s.Unowned(), 1)
		require.EqualValues(t, 9, w.ok(&metadatapb.OpenRange{Stream: s, To: 2}).GetRange().GetStart())
	}
}

func TestARangeWithAHoleStaysOpenWhileItsOwnerGoesOnWithIt(t *testing.T) {
	w := newWorld(t)
	w.broker(2, 2)
	s := w.brokerWithHole(1, 1)
	w.no(metadatapb.Refusal_REFUSAL_HOLE, &metadatapb.SealAndOpen{Stream: s, End: 9})
	w.no(metadatapb.Refusal_REFUSAL_HOLE, &metadatapb.SealAndOpen{Stream: s, End: 9, To: ptr(2)})
}

// Each owner confirms by closing what it has (rule 37).
func TestATopicWithHolesOnTwoLiveBrokersIsDeleted(t *testing.T) {
	w := newWorld(t)
	w.broker(1, 1)
	w.broker(2, 2)
	list := w.topic("t", 10, 1, 2)
	for i, s := range list {
		w.ok(&metadatapb.MarkHole{Wal: uid(byte(i + 1)), Generation: 1, Stream: s, From: 5, To: -1, Why: "bad block"})
	}
	w.ok(&metadatapb.MarkDeleting{Id: uid(10)})
	for i, s := range list {
		w.no(metadatapb.Refusal_REFUSAL_HOLE, &metadatapb.SealAndOpen{Stream: s, End: 5, To: ptr(1)})
		w.ok(&metadatapb.SealAndOpen{Stream: s, End: int64(5 + i)})
		v, _ := w.s.PartitionOf(s)
		require.False(t, v.Owned)
	}
	w.ok(&metadatapb.DeleteTopic{Id: uid(10)})
	require.Empty(t, w.s.Topics())
}
