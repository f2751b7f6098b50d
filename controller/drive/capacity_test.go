package drive_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/drive"
)

type sizedRig struct {
	*rig
	capacities map[int32]float64
}

func (r sizedRig) Capacity(broker int32) float64 { return r.capacities[broker] }

func TestDrainFillsBrokersInProportionToCapacity(t *testing.T) {
	r := newRig(t, drive.Config{})
	r.d = drive.New(drive.Config{}, sizedRig{r, map[int32]float64{2: 60, 3: 100}})
	for id := int32(1); id <= 4; id++ {
		r.broker(id, "")
	}
	r.topic("a", slices.Repeat([]int32{1}, 26)...)
	r.drain(1)
	r.quiet()
	targets := map[int32]int{}
	for _, m := range r.s.Moves() {
		targets[m.To]++
	}
	require.Equal(t, map[int32]int{2: 6, 3: 10, 4: 10}, targets)
}

type loadedRig struct {
	*rig
	load float64
}

func (loadedRig) Capacity(int32) float64    { return 100 }
func (r loadedRig) RackLoad(string) float64 { return r.load }

func TestDrainStaysInItsRackWhileThatHasRoom(t *testing.T) {
	for name, c := range map[string]struct {
		racks string // of brokers 1 to 4
		load  float64
		want  map[int32]int
	}{
		"room":             {"aabb", 100, map[int32]int{2: 6}},
		"too much traffic": {"aabb", 101, map[int32]int{2: 2, 3: 2, 4: 2}},
		"no other broker":  {"abcd", 0, map[int32]int{2: 2, 3: 2, 4: 2}},
	} {
		r := newRig(t, drive.Config{})
		r.d = drive.New(drive.Config{}, loadedRig{r, c.load})
		for i, rack := range c.racks {
			r.broker(int32(i+1), string(rack))
		}
		r.topic("a", slices.Repeat([]int32{1, 2, 3, 4}, 6)...)
		r.drain(1)
		r.quiet()
		targets := map[int32]int{}
		for _, m := range r.s.Moves() {
			targets[m.To]++
		}
		require.Equal(t, c.want, targets, name)
	}
}
