package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestPlaceEvenlyIgnoresTheSizesOfRacks(t *testing.T) {
	seats := []Seat{{Broker: 1, Rack: "a"}, {Broker: 2, Rack: "a"}, {Broker: 3, Rack: "a"}, {Broker: 4, Rack: "b"}}
	require.Equal(t, []int32{1, 4, 2, 4, 3, 4}, PlaceEvenly(seats, 6))
	seats[0].Open = 1
	require.Equal(t, []int32{4}, PlaceEvenly(seats, 1), "small topics take turns")
	require.Equal(t, []int32{2, 4, 4}, PlaceEvenly(seats, 3), "only the remainder depends on other topics")
	seats[3].Rack = ""
	require.Equal(t, Place(seats, 6), PlaceEvenly(seats, 6))
}

func TestTheLastBrokerOfALargeRackDoesNotTakeAllItsPartitions(t *testing.T) {
	seats := []Seat{{Rack: "a", Open: 20}}
	for range 9 {
		seats = append(seats, Seat{Rack: "b", Open: 10})
	}
	require.True(t, RackHasRoom(seats, "a"))
	seats[0].Open = 30
	require.False(t, RackHasRoom(seats, "a"))
	require.False(t, RackHasRoom(seats, "c"))
}

func TestTheStateMachinePlacesByZoneOnlyFromLevel7(t *testing.T) {
	for level, want := range map[Level]struct {
		inA    int
		target int32
	}{LevelRecovery: {6, 4}, LevelDelivery: {4, 3}} {
		w := newWorld(t)
		w.ok(&metadatapb.RaiseLevel{Level: uint32(level)})
		for i, rack := range []string{"a", "a", "a", "b"} {
			b, n := int32(i+1), byte(i+1)
			w.ok(&metadatapb.Register{Broker: b, Nonce: uid(100 + n), Disk: uid(n), Rack: rack})
			w.wal(b, w.epoch(b), n)
		}
		w.ok(&metadatapb.CreateTopic{Name: "t", Id: uid(10), Nonce: uid(10), Owners: make([]int32, 8), Place: true})
		require.Equal(t, 8-want.inA, w.s.Seats()[3].Open, "level %d", level)
		w.ok(begin(w.topic("u", 11, 1, 3, 3, 3, 3)[0], 0, ptr(2)))
		w.ok(&metadatapb.Drain{Broker: 2, Epoch: w.epoch(2)})
		require.Equal(t, want.target, w.s.Moves()[0].To, "level %d", level)
	}
}
