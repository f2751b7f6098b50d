package cost_test

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

const mib = 1 << 20

func TestPublishedFiguresFollowFromTheInputs(t *testing.T) {
	prices, traffic := costfile.CNYPrices(), costfile.ReferenceWorkload().Traffic()
	require.InDelta(t, 16242.1875, traffic.InGiB, 1e-6)
	require.InDelta(t, 1200*mib, traffic.PeakIn, 1e-6)

	// The report rounds the day's bytes to whole GiB before it prices them.
	usage := cost.Usage{Hours: 24, Traffic: traffic, Stored: cost.Size{FinalGiB: math.Round(traffic.InGiB)}}
	got := prices.Compare(usage, cost.DefaultKafka(), cost.FinalBytes)
	require.Equal(t, 45, got.KafkaBrokers)
	require.InDelta(t, 1017.366, got.Kafka.OnDemand, 0.0005)
	require.InDelta(t, 1063.695, got.Kafka.Volumes, 0.0005)
	require.InDelta(t, 2081.061, got.Kafka.Total, 0.0005)

	usage.Stored.FinalGiB = traffic.InGiB
	require.InDelta(t, 93.715, prices.Bill(usage, cost.FinalBytes).Storage, 0.0005)

	autoMQ, kafka := cost.Published()
	require.InDelta(t, 187.734, autoMQ.Total, 1e-9)
	require.InDelta(t, got.Kafka.Total, kafka.Total, 0.0005)
}

var roundPrices = cost.Prices{
	MonthHours: 700, OnDemand: 4, Spot: 1, Network: 100 * mib, Volume: 70, Storage: 7, Put: 5, Get: 2, Delete: 1,
	CrossZone: 0.5,
}

func TestEachMethodAppliesToBothSystems(t *testing.T) {
	usage := cost.Usage{
		Hours: 10, OnDemandHours: 30, SpotHours: 7, VolumeGiBHours: 50,
		Stored:   cost.Size{FinalGiB: 80, GiBHours: 400},
		Requests: cost.Requests{Put: 1000, Get: 3000, Delete: 2000},
		Traffic:  cost.Traffic{InGiB: 30, OutGiB: 60, Zones: 3},
	}
	for _, c := range []struct {
		method           cost.Method
		storage, volumes float64
	}{{cost.FinalBytes, 8, 300}, {cost.Integral, 4, 150}} {
		got := roundPrices.Compare(usage, cost.DefaultKafka(), c.method)
		for i, want := range []float64{120, 7, 5, c.storage, 13, 30} {
			require.InDelta(t, want, got.Weir.Lines()[i].Amount, 1e-9, got.Weir.Lines()[i].Name)
		}
		for i, want := range []float64{240, 0, c.volumes, 0, 0, 60} {
			require.InDelta(t, want, got.Kafka.Lines()[i].Amount, 1e-9, got.Kafka.Lines()[i].Name)
		}
		require.InDelta(t, (300+c.volumes)/(175+c.storage), got.Ratio, 1e-9)
	}
	require.InDelta(t, 130, roundPrices.ScaleRequests(10).Bill(usage, cost.Integral).Requests, 1e-9)
}

func TestKafkaIsSizedForItsBusierDirection(t *testing.T) {
	for _, c := range []struct {
		in, out float64
		brokers int
	}{{0, 0, 3}, {800, 800, 30}, {801, 801, 31}, {800, 0, 30}, {800, 2400, 50}} {
		traffic := cost.Traffic{PeakIn: c.in * mib, PeakOut: c.out * mib}
		require.Equal(t, c.brokers, cost.DefaultKafka().Brokers(roundPrices, traffic), "%+v", c)
	}
}

func TestRateIsLinearAndWrapsAtMidnight(t *testing.T) {
	w := cost.Workload{MessageSize: 2, Rates: []cost.RatePoint{
		{At: 2 * time.Hour, Messages: 500}, {At: 22 * time.Hour, Messages: 100},
	}}
	for hour, want := range map[time.Duration]float64{0: 300, 2: 500, 7: 400, 22: 100, 23: 200, 25: 400, -1: 200} {
		require.InDelta(t, want, w.Rate(hour*time.Hour), 1e-9, "hour %d", hour)
	}
	require.InDelta(t, 300*2*86400, w.Bytes(0, cost.Day), 1e-3)
}

func drawWorkload(t *rapid.T) cost.Workload {
	w := cost.Workload{
		Topics: 1, PartitionsPerTopic: rapid.IntRange(1, 500).Draw(t, "partitions"),
		MessageSize: rapid.IntRange(1, 8192).Draw(t, "size"), Subscriptions: rapid.IntRange(0, 4).Draw(t, "fan-out"),
	}
	for at := rapid.IntRange(0, 1439).Draw(t, "first"); at < 1440; at += rapid.IntRange(1, 1440).Draw(t, "gap") {
		rate := float64(rapid.IntRange(0, 300_000).Draw(t, "rate"))
		w.Rates = append(w.Rates, cost.RatePoint{At: time.Duration(at) * time.Minute, Messages: rate})
	}
	return w
}

func TestBytesIsTheIntegralOfTheRate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorkload(t)
		from := time.Duration(rapid.IntRange(-3000, 3000).Draw(t, "from")) * time.Minute
		to := from + time.Duration(rapid.IntRange(0, 3000).Draw(t, "length"))*time.Minute
		want := 0.0
		for at := from; at < to; at += time.Minute {
			want += w.ByteRate(at+30*time.Second) * 60
		}
		require.InDelta(t, want, w.Bytes(from, to), 1+want*1e-9)
	})
}
