package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// polledBroker is a cluster of one broker, whose leader polls it every second.
type polledBroker struct {
	t        *testing.T
	state    *metadata.State
	viewer   viewer
	counters []Counters
	reporter *Reporter
	changed  []Counters
	now      host.Time
	listed   int // whole reports
}

func newPolledBroker(t *testing.T, partitions int) *polledBroker {
	b := &polledBroker{t: t, state: metadata.NewState(), viewer: viewer{tracker: newTracker()}}
	b.reporter = NewReporter(nil)
	id := append(make([]byte, 15), 1)
	b.apply(metadata.NewCommand(&metadatapb.InitCluster{ClusterId: id, Format: metadata.FormatVersion}))
	b.apply(metadata.NewCommand(&metadatapb.Register{Nonce: id, Disk: id}))
	b.apply(metadata.NewCommand(&metadatapb.CreateWal{Epoch: 1, Wal: id, Volume: id}))
	b.apply(metadata.NewCommand(&metadatapb.OpenWal{Epoch: 1, Wal: id}))
	b.apply(metadata.NewCommand(&metadatapb.CreateTopic{Name: "t", Id: id, Nonce: id, Owners: make([]int32, partitions)}))
	for i := range partitions {
		b.counters = append(b.counters, Counters{Stream: uint64(i + 1)})
	}
	return b
}

func (b *polledBroker) apply(cmd *metadatapb.Command) {
	index, _ := b.state.Index()
	cmd.Format, cmd.Term = metadata.FormatNewest, 1
	require.Empty(b.t, b.state.Apply(index+1, 1, cmd).GetDetail())
}

func (b *polledBroker) Leads() (bool, uint64)         { return true, 1 }
func (b *polledBroker) Read(fn func(*metadata.State)) { fn(b.state) }

func (b *polledBroker) Traffic() []Counters {
	b.listed++
	return b.counters
}

func (b *polledBroker) ChangedTraffic() (changed []Counters, ok bool) {
	changed, b.changed = b.changed, nil
	return changed, true
}

func (b *polledBroker) produce(partition int, bytes uint64) {
	b.counters[partition].In += bytes
	b.changed = append(b.changed, b.counters[partition])
}

func (b *polledBroker) respond(request []byte) []byte {
	b.now = b.now.Add(time.Second)
	return b.reporter.Respond(request, Report{Epoch: 1, At: b.now, Capacity: 1}, b)
}

func (b *polledBroker) poll() *Cluster {
	response := b.respond(b.viewer.previous(0).request())
	return b.viewer.view(b, []*polled{decodeResponse(0, response)}, b.now, time.Time{})
}

// losePoll has the broker respond too late.
func (b *polledBroker) losePoll() *Cluster {
	b.respond(b.viewer.previous(0).request())
	return b.viewer.view(b, nil, b.now, time.Time{})
}

func TestABrokerIsNotEmptyWhileItsEarlierWALIsRecovered(t *testing.T) {
	b, id := newPolledBroker(t, 1), append(make([]byte, 15), 2)
	b.apply(metadata.NewCommand(&metadatapb.Fence{Epoch: 1}))
	b.apply(metadata.NewCommand(&metadatapb.Register{Nonce: id, Disk: id}))
	brokers := describe(b.state).Brokers
	require.Empty(t, b.state.HeldBy(0, brokers[0].Epoch))
	require.False(t, brokers[0].Empty)
}

func TestPollsVisitNoIdlePartition(t *testing.T) {
	b := newPolledBroker(t, 100)
	require.False(t, b.poll().All()[0].Measured)
	for range 2 * rateExpiry {
		view := b.poll()
		require.Empty(t, view.Partitions)
		require.Equal(t, map[int32]int{0: 100}, view.Idle)
		require.True(t, view.All()[99].Measured)
	}

	b.produce(7, 600)
	view := b.poll()
	require.Len(t, view.Partitions, 1)
	require.Equal(t, 100, view.Count())
	require.Equal(t, Rates{In: 600}, view.All()[7].Recent, "the rate is that of the last interval")
	require.Equal(t, Rates{In: 600 / smoothing}, view.All()[7].Rates)
	view = b.poll()
	require.Zero(t, view.Partitions[0].Recent)
	require.Len(t, b.viewer.tracker.active, 1, "the rate still decays")
	for range 60 {
		view = b.poll()
	}
	require.Empty(t, view.Partitions)
	require.Equal(t, 1, b.listed)
}

// A leader that asks for whole reports, as older releases do, is the oracle.
func TestPartialReportsGiveTheViewsOfWholeOnes(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		b, whole := newPolledBroker(t, 3), viewer{tracker: newTracker()}
		for range rapid.IntRange(1, 20).Draw(r, "phases") {
			lost := rapid.IntRange(0, 3).Draw(r, "lost") == 0
			if partition := rapid.IntRange(-2, 2).Draw(r, "partition"); partition >= 0 {
				b.produce(partition, rapid.Uint64Range(1, 1000).Draw(r, "bytes"))
			}
			for range rapid.SampledFrom([]int{1, 2, rateExpiry + 1, 70}).Draw(r, "polls") {
				var got *Cluster
				var reports []*polled
				if lost {
					got = b.losePoll()
				} else {
					got = b.poll()
					reports = []*polled{{Report: &Report{Epoch: 1, At: b.now, Capacity: 1, Partitions: b.counters}}}
				}
				want := whole.view(b, reports, b.now, time.Time{})
				require.Equal(r, want.All(), got.All())
				require.Equal(r, map[int32]int{0: 3}, got.Led())
			}
		}
	})
}

func TestTheRatesOfASilentBrokersIdlePartitionsExpire(t *testing.T) {
	b := newPolledBroker(t, 2)
	for range 2 * rateExpiry {
		b.poll()
	}
	for range rateExpiry {
		require.True(t, b.losePoll().All()[1].Measured)
	}
	for range 2 {
		require.False(t, b.losePoll().All()[1].Measured)
	}
}

func TestAViewFollowsTheMetadataOfIdlePartitions(t *testing.T) {
	b := newPolledBroker(t, 3)
	for range 3 {
		b.poll()
	}
	b.apply(metadata.NewCommand(&metadatapb.SealAndOpen{Stream: 2}))
	view := b.poll()
	require.True(t, view.Recovering)
	require.Len(t, view.All(), 2)
}

func TestOlderReleasesExchangeWholeReports(t *testing.T) {
	b := newPolledBroker(t, 1)
	b.poll()
	response := b.respond(nil)
	whole := Report{Epoch: 1, At: b.now, Capacity: 1, Partitions: b.counters}
	require.Equal(t, whole.Encode(), response)
	require.Equal(t, &polled{Report: &whole, broker: 1}, decodeResponse(1, response))
}

func FuzzDecodeResponse(f *testing.F) {
	report := Report{Epoch: 3, Capacity: 1, Partitions: []Counters{{Stream: 1}}}
	f.Add(append([]byte{versioned, 1, 2, 3, 7}, report.Encode()...))
	f.Fuzz(func(t *testing.T, response []byte) {
		if p := decodeResponse(1, response); p != nil {
			require.NotEmpty(t, p.request())
			require.NotZero(t, p.Capacity)
		}
	})
}
