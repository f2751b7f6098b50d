package load

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
)

// polledBroker is a cluster of one broker, whose leader polls it every second.
type polledBroker struct {
	t        *testing.T
	state    *metadata.State
	viewer   viewer
	counters []Counters
	version  uint64
	now      host.Time
	listed   int // reports that had the counters
}

func newPolledBroker(t *testing.T, partitions int) *polledBroker {
	b := &polledBroker{t: t, state: metadata.NewState(), viewer: viewer{tracker: newTracker()}}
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

func (b *polledBroker) poll() *Cluster {
	b.now = b.now.Add(time.Second)
	previous := b.viewer.previous(0)
	response := Respond(previous.request(), Report{Epoch: 1, At: b.now, Capacity: 1}, b.version, func() []Counters {
		b.listed++
		return b.counters
	})
	view := b.viewer.view(b, []*polled{decodeResponse(0, response, previous)}, b.now, time.Time{})
	view.At = b.now
	return view
}

func TestPollsOfAnIdleClusterVisitNoPartition(t *testing.T) {
	b := newPolledBroker(t, 100)
	require.False(t, b.poll().Partitions[0].Measured)
	first := b.poll()
	require.True(t, first.Partitions[0].Measured)
	for range 2 * rateExpiry {
		view := b.poll()
		require.Equal(t, first.At, view.SameSince)
		require.Same(t, &first.Partitions[0], &view.Partitions[0])
	}
	require.Equal(t, 1, b.listed)
	require.Equal(t, 2, b.viewer.tracker.poll)

	b.counters[7].In, b.version = 600, 1
	require.Equal(t, Rates{In: 600}, b.poll().Partitions[7].Recent, "the rate is that of the last interval")
	view := b.poll()
	require.Zero(t, view.SameSince, "the rate still decays")
	require.Zero(t, view.Partitions[7].Recent)
	require.Equal(t, 2, b.listed)
}

func TestAChangeOfTheMetadataEndsTheRest(t *testing.T) {
	b := newPolledBroker(t, 3)
	for range 3 {
		b.poll()
	}
	b.apply(metadata.NewCommand(&metadatapb.SealAndOpen{Stream: 2}))
	view := b.poll()
	require.True(t, view.Recovering)
	require.Len(t, view.Partitions, 2)
}

func TestOlderReleasesExchangeWholeReports(t *testing.T) {
	whole := Report{Epoch: 3, At: 1, Capacity: 1, Partitions: []Counters{{Stream: 1, In: 5}}}
	counters := func() []Counters { return whole.Partitions }
	require.Equal(t, whole.Encode(), Respond(nil, Report{Epoch: 3, At: 1, Capacity: 1}, 0, counters))
	first := decodeResponse(1, whole.Encode(), nil)
	second := decodeResponse(1, whole.Encode(), first)
	require.Equal(t, &whole, second.Report)
	require.False(t, second.unchanged)
}

func FuzzDecodeResponse(f *testing.F) {
	f.Add(Respond([]byte{0}, Report{Epoch: 3, Capacity: 1}, 7, func() []Counters { return []Counters{{Stream: 1}} }))
	f.Fuzz(func(t *testing.T, response []byte) {
		if p := decodeResponse(1, response, nil); p != nil {
			require.Equal(t, p.Report, decodeResponse(1, response, p).Report)
		}
	})
}
