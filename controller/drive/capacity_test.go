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
