package scale

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/testtier"
)

// referenceDay is the reference workload's produce rate.
func referenceDay(at time.Duration) float64 {
	points := [][2]float64{ // hour, MiB/s
		{0, 80}, {5, 80}, {5.75, 800}, {6.5, 80}, {10, 80}, {11, 1200}, {12, 80},
		{16, 80}, {17, 800}, {18, 400}, {19, 80}, {24, 80},
	}
	for i, b := range points[1:] {
		if a := points[i]; at.Hours() <= b[0] {
			return mib * (a[1] + (b[1]-a[1])*(at.Hours()-a[0])/(b[0]-a[0]))
		}
	}
	return 80 * mib
}

func TestReferenceDayInAFluidModel(t *testing.T) {
	testtier.Long(t)
	for _, c := range []struct {
		controllers  []float64 // their capacity as brokers
		noise, hours float64
		declared     float64 // unless 0, cores limit the brokers, which declare this multiple of their capacity
	}{
		{[]float64{60, 60, 60}, 0, 100, 0}, {[]float64{100, 100, 100}, 0.02, 76, 0}, {nil, 0.02, 160, 0},
		{[]float64{100, 100, 100}, 0.02, 78, 1.4},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			m := newModel(t, Config{Min: max(0, 2-len(c.controllers)), Max: 64}, 128, c.controllers...)
			m.traffic, m.noise, m.stamps = referenceDay, c.noise, c.controllers == nil
			if c.declared > 0 {
				m.limitByCPU(c.declared)
			}
			for losses := 0; m.now < 24*time.Hour; {
				m.run(time.Minute)
				spot := m.where(func(x *machine) bool { return x.counted() && x.serves() })
				if due := time.Duration(losses+1) * 55 * time.Minute; losses < 20 && m.now >= due && len(spot) > 0 {
					m.reclaim(spot[m.rand.IntN(len(spot))], time.Duration(losses%2)*2*time.Minute)
					losses++
					m.run(5 * time.Minute)
				}
			}
			hours, over := m.billed[fleet.Spot].Hours(), float64(m.overloads)/float64(m.polls)
			t.Logf("%.1f spot hours, %d launches, %.2f%% of broker time above the target", hours, m.launched, 100*over)
			require.Less(t, hours, c.hours)
			require.Less(t, over, 0.015)
			require.Less(t, m.launched-m.cfg.Min, 95, "the three peaks and the losses need about 90")
			require.Zero(t, m.billed[fleet.OnDemand])
		})
	}
}
