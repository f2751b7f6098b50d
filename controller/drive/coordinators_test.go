package drive_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/drive"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func TestADrainGivesCoordinatorsToTheFleetOnlyIfNoFixedBrokerIsLeft(t *testing.T) {
	const spot = metadata.FirstAssignedNodeID
	for name, c := range map[string]struct {
		topic   string
		drained []int32
		want    map[int32]int
	}{
		"groups":                {"__consumer_offsets", []int32{1}, map[int32]int{2: 2}},
		"transactions":          {"__transaction_state", []int32{1}, map[int32]int{2: 2}},
		"another topic":         {"t", []int32{1}, map[int32]int{spot: 2}},
		"no fixed broker stays": {"__consumer_offsets", []int32{1, 2}, map[int32]int{spot: 2}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, drive.Config{})
			r.ok(&metadatapb.RaiseLevel{Level: uint32(metadata.LevelRecovery)})
			r.broker(1, "a")
			r.broker(2, "b")
			r.ok(&metadatapb.AssignNodeId{Nonce: uid(spot % 256)})
			r.broker(spot, "a")
			r.topic(c.topic, slices.Repeat([]int32{1}, 2)...)
			for _, id := range c.drained {
				r.drain(id)
			}
			r.quiet()
			targets := map[int32]int{}
			for _, m := range r.s.Moves() {
				targets[m.To]++
			}
			require.Equal(t, c.want, targets)
		})
	}
}
