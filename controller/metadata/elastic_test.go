package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

const (
	byOperator = metadatapb.MoveOrigin_MOVE_ORIGIN_OPERATOR
	byBalancer = metadatapb.MoveOrigin_MOVE_ORIGIN_BALANCER
)

func newElasticWorld(t *testing.T) *world {
	w := newWorld(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelElastic)})
	return w
}

// reload replaces the state with what its snapshot restores.
func (w *world) reload() {
	w.t.Helper()
	snapshot := w.s.Clone().Snapshot()
	restored, err := Restore(snapshot)
	require.NoError(w.t, err)
	require.Equal(w.t, snapshot, restored.Snapshot())
	w.s = restored
}

func TestElasticCommandsNeedTheirLevel(t *testing.T) {
	w := newWorld(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelStorage)})
	w.broker(1, 1)
	w.broker(2, 2)
	stream := w.topic("t", 1, 1)[0]
	const why = metadatapb.Refusal_REFUSAL_LEVEL
	w.no(why, &metadatapb.AssignNodeId{Nonce: uid(1)})
	w.no(why, &metadatapb.ReleaseNodeId{Id: FirstAssignedNodeID, Nonce: uid(1)})
	w.no(why, &metadatapb.SetPins{Topic: "t"})
	w.no(why, &metadatapb.BeginMove{Stream: stream, To: ptr(2), Origin: byOperator})
}

func TestPinHoldsAgainstTheBalancerOnly(t *testing.T) {
	w := newElasticWorld(t)
	w.broker(1, 1)
	epoch2 := w.broker(2, 2)
	w.broker(3, 3)
	stream := w.topic("t", 1, 1)[0]
	w.ok(&metadatapb.BeginMove{Stream: stream, To: ptr(2), Origin: byOperator})
	w.no(metadatapb.Refusal_REFUSAL_MOVING, &metadatapb.BeginMove{Stream: stream, To: ptr(3), Origin: byOperator})
	w.ok(&metadatapb.SealAndOpen{Stream: stream, To: ptr(2)})
	w.reload()

	away := &metadatapb.BeginMove{Stream: stream, LeaderEpoch: 1, To: ptr(3), Origin: byBalancer}
	w.no(metadatapb.Refusal_REFUSAL_PINNED, away)
	w.ok(&metadatapb.Drain{Broker: 2, Epoch: epoch2})
	w.ok(away)
	broker, pinned := w.s.Pin(stream)
	require.True(t, pinned, "the pin outlives the drain")
	require.Equal(t, int32(2), broker)
}

func TestSetPins(t *testing.T) {
	w := newElasticWorld(t)
	epoch := w.broker(1, 1)
	w.topic("t", 1, 1, 1, 1)
	changed := func(c *metadatapb.SetPins) int32 { return w.ok(c).GetPins().GetChanged() }
	require.Equal(t, int32(1), changed(&metadatapb.SetPins{Topic: "t", Partitions: []int32{1, 1}, Broker: ptr(1)}))
	require.Equal(t, int32(2), changed(&metadatapb.SetPins{Topic: "t", Broker: ptr(1)}))
	require.Equal(t, int32(1), changed(&metadatapb.SetPins{Topic: "t", Partitions: []int32{2}}))
	w.no(metadatapb.Refusal_REFUSAL_PARTITIONS, &metadatapb.SetPins{Topic: "t", Partitions: []int32{0, 3}})
	w.no(metadatapb.Refusal_REFUSAL_UNKNOWN_TOPIC, &metadatapb.SetPins{Topic: "u"})
	w.no(metadatapb.Refusal_REFUSAL_UNKNOWN_BROKER, &metadatapb.SetPins{Topic: "t", Broker: ptr(9)})

	w.ok(&metadatapb.MarkDeleting{Id: uid(1)})
	w.ok(&metadatapb.DeleteTopic{Id: uid(1), Confirmed: []*metadatapb.Confirmation{{Broker: 1, Epoch: epoch}}})
	require.Empty(t, w.s.pins)
}

func TestNodeIDsAreUniqueAndReusedOnlyWhenSafe(t *testing.T) {
	w := newElasticWorld(t)
	assign := func(nonce byte) int32 {
		return w.ok(&metadatapb.AssignNodeId{Nonce: uid(nonce), Instance: "i"}).GetNodeId().GetId()
	}
	w.broker(1001, 1) // chosen by an operator
	require.Equal(t, []int32{1000, 1002, 1000}, []int32{assign(1), assign(2), assign(1)})
	w.no(metadatapb.Refusal_REFUSAL_INVALID, &metadatapb.AssignNodeId{})

	epoch := w.broker(1000, 2)
	stream := w.topic("t", 1, 1001)[0]
	w.ok(&metadatapb.SetPins{Topic: "t", Broker: ptr(1000)})
	release := &metadatapb.ReleaseNodeId{Id: 1000, Nonce: uid(1)}
	w.no(metadatapb.Refusal_REFUSAL_STILL_LIVE, release)
	w.ok(&metadatapb.Drain{Broker: 1000, Epoch: epoch})
	w.ok(&metadatapb.Deregister{Broker: 1000, Epoch: epoch})
	w.ok(release)
	w.reload()
	_, pinned := w.s.Pin(stream)
	require.False(t, pinned, "the id's next holder is another machine")

	require.Equal(t, int32(1000), assign(3))
	w.ok(release) // a late duplicate
	require.Equal(t, []NodeAssignment{{1000, id(3), "i"}, {1002, id(2), "i"}}, w.s.NodeAssignments())
	w.ok(&metadatapb.AssignNodeId{Nonce: uid(3), Instance: "j"})
	require.Equal(t, NodeAssignment{1000, id(3), "j"}, w.s.NodeAssignments()[0])

	w.ok(&metadatapb.Fence{Broker: 1002, Epoch: w.broker(1002, 3)})
	w.no(metadatapb.Refusal_REFUSAL_OWED, &metadatapb.ReleaseNodeId{Id: 1002, Nonce: uid(2)})
}
