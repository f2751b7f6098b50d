package reference

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/testtier"
)

func TestPeakWithSpotLosses(t *testing.T) {
	testtier.Long(t)
	o := small(4*time.Minute, 60, 150, 150, 30, 30)
	o.SpotLosses, o.Bounds.LagP99 = 2, time.Minute // a loss takes a large share of so few brokers
	r, err := Run(o)
	require.NoError(t, err)
	require.True(t, r.OK, r.String())
	require.Empty(t, r.Exits)
	require.Equal(t, []int{2, 1}, []int{r.SpotLosses, r.WithoutNotice})
	require.Greater(t, r.PeakBrokers, 3)
	require.Positive(t, r.Terminated)
	require.Equal(t, fleetMin, r.Samples[len(r.Samples)-1].Brokers)

	produced := o.Workload.Bytes(o.From, o.To)
	require.InEpsilon(t, produced/cost.GiB, r.Usage.Traffic.InGiB, 0.001)
	require.InEpsilon(t, produced/cost.GiB, r.Usage.Stored.FinalGiB, 0.01)
	require.InDelta(t, 1, r.WriteAmplification, 0.01, "merging must not copy scaled objects")
	require.InDelta(t, 2, r.EgressPerByte, 0.05)
	require.Greater(t, r.Usage.Requests.Put, produced/uploadSize)
	var minutes int
	for _, s := range r.Samples {
		minutes += s.Instances - controllers
	}
	require.InEpsilon(t, float64(minutes)/60, r.Usage.SpotHours, 0.2)
	require.Less(t, r.Integral.Weir.Storage, r.Bill.Weir.Storage)
	require.Nil(t, r.Published)
	require.InEpsilon(t, controllers*o.To.Hours()*o.Prices.Controller, r.Bill.Weir.OnDemand, 1e-9)
	require.Equal(t, r.KafkaTotal, r.Baselines.Published.OneZone.Amount)
	require.Contains(t, r.String(), "Kafka, tiered storage")

	again, err := Run(o)
	require.NoError(t, err)
	require.Equal(t, r, again)
}
