package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// newKeptWorld returns a cluster with the deleted topic "t" (id 10), which has five uploaded records.
func newKeptWorld(t *testing.T) (w *world, stream uint64) {
	w = newWorld(t)
	epoch := w.broker(1, 1)
	stream = w.topic("t", 10, 1)[0]
	w.ok(commit(1, epoch, 1, 1, 1, with(entry(stream, 0, 0, 5))))
	mark := &metadatapb.MarkDeleting{Id: uid(10), Keep: true}
	w.no(metadatapb.Refusal_REFUSAL_LEVEL, mark)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelPipelining)})
	w.ok(mark)
	deletion := &metadatapb.DeleteTopic{Id: uid(10), Confirmed: []*metadatapb.Confirmation{{Broker: 1, Epoch: epoch}}}
	w.no(metadatapb.Refusal_REFUSAL_UNCONFIRMED, deletion) // the end of its range is not known yet
	w.ok(&metadatapb.SealAndOpen{Stream: stream, End: 5})
	w.ok(deletion)
	w.reload()
	return w, stream
}

func TestADeletedTopicIsHiddenUntilItIsUndeleted(t *testing.T) {
	w, stream := newKeptWorld(t)
	require.Empty(t, w.s.Topics())
	require.Zero(t, LivePartitions(w.s))
	require.Len(t, w.s.KeptTopics(), 1)
	require.Empty(t, w.s.Destroyed())

	undelete := &metadatapb.UndeleteTopic{Id: uid(10)}
	w.topic("t", 12, 1)
	w.no(metadatapb.Refusal_REFUSAL_TOPIC_EXISTS, undelete)
	w.ok(&metadatapb.MarkDeleting{Id: uid(12)})
	w.ok(&metadatapb.DeleteTopic{Id: uid(12), Confirmed: []*metadatapb.Confirmation{{Broker: 1, Epoch: w.epoch(1)}}})

	w.ok(undelete)
	w.ok(undelete)
	w.reload()
	topic, _ := w.s.TopicByName("t")
	require.Equal(t, id(10), topic.ID)
	require.Empty(t, w.s.KeptTopics())
	p, _ := w.s.PartitionOf(stream)
	require.True(t, p.Owned)
	require.EqualValues(t, 5, p.Start)
}

func TestAPurgeFreesTheObjectsOfADeletedTopic(t *testing.T) {
	w, stream := newKeptWorld(t)
	w.ok(&metadatapb.PurgeTopic{Id: uid(10)})
	w.ok(&metadatapb.PurgeTopic{Id: uid(10)})
	require.True(t, w.s.Deleted(stream))
	require.Len(t, w.s.Destroyed(), 1)
	w.no(metadatapb.Refusal_REFUSAL_UNKNOWN_TOPIC, &metadatapb.UndeleteTopic{Id: uid(10)})
}

func TestLateCommandsDoNotTouchAnUndeletedTopic(t *testing.T) {
	w, stream := newKeptWorld(t)
	w.ok(&metadatapb.UndeleteTopic{Id: uid(10)})
	latePurge := &metadatapb.PurgeTopic{Id: uid(10)}
	w.no(metadatapb.Refusal_REFUSAL_NOT_DELETING, latePurge)
	w.no(metadatapb.Refusal_REFUSAL_NOT_DELETING, &metadatapb.DeleteTopic{Id: uid(10)})
	w.no(metadatapb.Refusal_REFUSAL_NOT_DELETING, &metadatapb.KeepMarkers{Id: uid(10)})

	w.ok(&metadatapb.MarkDeleting{Id: uid(10), Keep: true})
	w.ok(&metadatapb.SealAndOpen{Stream: stream, LeaderEpoch: 1, End: 5})
	w.ok(&metadatapb.DeleteTopic{Id: uid(10)})
	w.no(metadatapb.Refusal_REFUSAL_NOT_DELETING, latePurge)
	w.ok(&metadatapb.UndeleteTopic{Id: uid(10)})
	require.Len(t, w.s.KeptTopics(), 1, "a late undeletion leaves the second deletion alone")
}

func TestAKeptMarkerIsStoredOnceWithItsLatestCoordinator(t *testing.T) {
	w, _ := newKeptWorld(t)
	keep := func(partition, coordinatorEpoch int32) *metadatapb.KeepMarkers {
		marker := &metadatapb.KeptMarker{Partition: partition, ProducerId: 7, CoordinatorEpoch: coordinatorEpoch}
		return &metadatapb.KeepMarkers{Id: uid(10), Markers: []*metadatapb.KeptMarker{marker}}
	}
	w.no(metadatapb.Refusal_REFUSAL_INVALID, keep(1, 0))
	for _, coordinatorEpoch := range []int32{1, 3, 2} {
		w.ok(keep(0, coordinatorEpoch))
	}
	w.ok(&metadatapb.UndeleteTopic{Id: uid(10)})
	w.reload()
	markers := w.s.KeptMarkers(id(10), 0)
	require.Len(t, markers, 1)
	require.EqualValues(t, 3, markers[0].GetCoordinatorEpoch())
	require.EqualValues(t, 5, markers[0].GetEnd())
}
