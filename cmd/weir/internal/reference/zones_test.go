package reference

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/testtier"
)

// zoned returns some time at a constant rate, which two brokers in each zone can carry.
func zoned(l Layout, length time.Duration) Options {
	o := small(length, 40, 40)
	o.Layout, o.Linger, o.Workload.Keyed = l, l.DefaultLinger(), !l.Affinity
	o.Workload.PartitionsPerTopic, o.Workload.Producers, o.Workload.Consumers = 36, 6, 6
	return o
}

func TestThreeZoneBillsAgreeWithTheEstimate(t *testing.T) {
	for _, l := range testtier.Sample(3, []Layout{
		{Zones: 3},
		{Zones: 3, Affinity: true},
		{Zones: 3, Routing: true},
		{Zones: 3, Routing: true, ObjectWAL: true},
	}) {
		t.Run(l.Describe(), func(t *testing.T) {
			r, err := Run(zoned(l, time.Minute))
			require.NoError(t, err)
			require.True(t, r.OK, r.String())
			require.InEpsilon(t, r.Total, r.Estimate.Total, 0.1, r.String())

			crossed := r.Usage.Traffic.Crossed.Total() / r.Usage.Traffic.InGiB
			if l.Affinity || l.Routing {
				require.Less(t, crossed, 0.01*4/3)
			} else {
				require.InEpsilon(t, 4.0/3, crossed, 0.05)
			}
			require.Positive(t, r.Usage.Traffic.Crossed.Nodes, "Raft and heartbeats are billed")
			require.Equal(t, l.Routing || l.ObjectWAL, r.Extrapolated.Put > 0)
		})
	}
}

// Three partitions for each zone keep several batches of a partition in flight when its broker goes silent.
func TestPipelinesSurviveASilentLoss(t *testing.T) {
	o := zoned(Layout{Zones: 3, Affinity: true, ObjectWAL: true}, time.Minute)
	o.Workload.Keyed, o.Workload.PartitionsPerTopic, o.ByteScale = true, 9, byteScaleMin
	o.Bounds.LagP99 = time.Minute
	r := newRun(&o)
	r.w.After(host.Time(o.Cloud.startTime()+10*time.Second), func() { r.reclaim(r.w.Rand("test"), false) })
	report, err := r.execute()
	require.NoError(t, err)
	require.True(t, report.ok(), report.String())
	require.Empty(t, report.Breaches)
	require.GreaterOrEqual(t, report.Wait.Max, requestTimeout.Seconds())
}

func TestAProducerHoldsAsManyRecordsAsItsBufferAllows(t *testing.T) {
	for buffer, records := range map[int64]int{0: 16, bufferBytes: 4} {
		o := zoned(Layout{Zones: 3}, time.Minute)
		o.Buffer = buffer
		require.NoError(t, o.Validate())
		p := newProducer(&o, nil, nil, 0, 0)
		for p.hasRoom(0) {
			p.buffer = append(p.buffer, buffered{})
		}
		require.Len(t, p.buffer, records)
	}
}

func TestTheDefaultScaleSuitsBuffersAndObjects(t *testing.T) {
	for name, c := range map[string]struct {
		layout         Layout
		buffer, record int64
	}{
		"one zone":         {Layout{Zones: 1}, 0, 8 * mib},
		"three zones":      {Layout{Zones: 3}, 0, 8 * mib},
		"an object WAL":    {Layout{Zones: 1, ObjectWAL: true}, 0, 4 * mib},
		"a default buffer": {Layout{Zones: 3, Routing: true}, bufferBytes, 2 * mib},
		"a tiny buffer":    {Layout{Zones: 3}, 1, 128 << 10},
	} {
		o := zoned(c.layout, time.Minute)
		o.Buffer = c.buffer
		o.FitByteScale()
		require.Equal(t, c.record, byteScale(o.ByteScale).recordBytes(), name)
	}
}

func TestOnlyBytesBetweenZonesAreMetered(t *testing.T) {
	m := &zoneMeter{scale: byteScaleMax, places: map[string]place{"1": {zone: "a"}, "2": {zone: "b"}}}
	producer, value := m.client("producer", "a", &m.crossed.Producers), encodeValue(1)
	m.onSend(producer.label, "1", value[:])
	m.onSend("clients", "2", value[:])
	m.onSend(producer.label, "2", value[:])
	m.onSend("2", producer.label, make([]byte, 50))
	m.onSend("1", "2", make([]byte, 100))
	require.Equal(t, cost.CrossZone{Producers: 8*mib + 50, Nodes: 100}, m.crossed.Scale(cost.GiB))
}
