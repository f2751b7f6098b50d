package drive_test

import (
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/drive"
)

// bytesOfAPlan returns what the plan after a finished move allocates, which any scan of the partitions would show in.
func bytesOfAPlan(t *testing.T, partitions int) uint64 {
	r := newRig(t, drive.Config{MovesOfOne: 2})
	r.broker(1, "")
	r.broker(2, "")
	r.topic("t", slices.Repeat([]int32{1}, partitions)...)
	r.drain(1)
	r.quiet()
	r.seal(r.s.Moves()[0].Stream, 0)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	plan := r.d.Decide(r.now, r.s)
	runtime.ReadMemStats(&after)
	require.Len(t, plan.Commands, 1)
	return after.TotalAlloc - before.TotalAlloc
}

func TestAPlanOfADrainDoesNotScanItsPartitions(t *testing.T) {
	require.Less(t, bytesOfAPlan(t, 5000), bytesOfAPlan(t, 10)+5000*8)
}

func TestADrainReturnsToAPartitionWhoseMoveWasRefused(t *testing.T) {
	r := newRig(t, drive.Config{MovesOfOne: 1})
	r.broker(1, "")
	r.broker(2, "")
	streams := r.topic("t", 1, 1, 1)
	r.drain(1)
	r.d.Refused(r.d.Decide(r.now, r.s).Commands[0])
	var order []uint64
	for range streams {
		r.pass(time.Second)
		order = append(order, r.s.Moves()[0].Stream)
		r.seal(order[len(order)-1], 0)
	}
	require.Equal(t, []uint64{streams[1], streams[2], streams[0]}, order)
}

func TestADrainSpreadsATopicOverRacks(t *testing.T) {
	r := newRig(t, drive.Config{MovesOfOne: 3})
	for id, rack := range []string{"c", "a", "b"} {
		r.broker(int32(id+1), rack)
	}
	r.topic("other", slices.Repeat([]int32{2}, 30)...)
	streams := r.topic("t", slices.Repeat([]int32{1}, 20)...)
	r.drain(1)
	for range streams {
		r.pass(200 * time.Millisecond) // some plans use cached counts, others count again
		r.seal(r.s.Moves()[0].Stream, 0)
	}
	owners := map[int32]int{}
	for _, id := range streams {
		owners[owner(t, r, id)]++
	}
	require.Equal(t, map[int32]int{2: 10, 3: 10}, owners)
}
