package scale

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/load"
)

func TestScaleInLeavesNoVolumeAloneInItsZone(t *testing.T) {
	for name, c := range map[string]struct {
		racks     string // one letter per broker
		objectWAL bool
		minimum   int
		want      []int // brokers per zone that is left
	}{
		"two pairs stay for three": {"aabb", false, 3, []int{2, 2}},
		"a pair leaves together":   {"abab", false, 2, []int{2}},
		"the larger zone shrinks":  {"aaabb", false, 4, []int{2, 2}},
		"a lone broker leaves":     {"baa", false, 2, []int{2}},
		"down to one":              {"abab", false, 1, []int{1}},
		"object WALs need no zone": {"aabb", true, 3, []int{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			m := settled(t, Config{Min: len(c.racks), Max: 9}, 1, len(c.racks))
			racks := map[int32]string{}
			for i, x := range m.where((*machine).counted) {
				racks[x.ID] = c.racks[i : i+1]
			}
			m.edit = func(view *load.Cluster) {
				for i := range view.Brokers {
					b := &view.Brokers[i]
					b.Rack, b.ObjectWAL = racks[b.ID], c.objectWAL
				}
			}
			m.cfg.Min, m.planner.cfg.Min = c.minimum, c.minimum
			m.run(time.Hour)
			left := map[string]int{}
			for _, x := range m.where((*machine).counted) {
				left[racks[x.ID]]++
			}
			var sizes []int
			for _, n := range left {
				sizes = append(sizes, n)
			}
			require.ElementsMatch(t, c.want, sizes, m.summary)
			require.Zero(t, m.launches())
		})
	}
}

func TestNewInstancesAreSizedForTheWALOfTheNewestBroker(t *testing.T) {
	for _, objectWAL := range []bool{false, true} {
		older := &member{broker: load.Broker{Epoch: 1, Capacity: 100, ObjectWAL: !objectWAL}}
		newer := &member{broker: load.Broker{Epoch: 2, Capacity: 200, ObjectWAL: objectWAL}}
		p := &Planner{view: &load.Cluster{}}
		model := p.packing([]*member{older, newer}, nil).model
		require.Equal(t, objectWAL, model.ObjectWAL)
		require.Equal(t, older.broker.Capacity, model.Capacity)
	}
}
