package replica_test

import (
	"cmp"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/testrig/corerig"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/wal"
)

const anyEpoch = -1

// leader is a broker whose partition has one record, of the idempotent producer 7.
type leader struct {
	*corerig.Broker
	partition *replica.Partition
	topic     *replica.Topic
}

func startLeader(b *corerig.Broker) *leader {
	l := &leader{Broker: b.Start(), partition: b.CreateTopic()}
	l.topic = b.Topics.Live(corerig.Topic)
	require.NoError(b.T, l.produce(0))
	return l
}

func (l *leader) produce(sequence int32) error {
	return l.Append(l.partition, batch.Options{ProducerID: 7, BaseSequence: sequence})
}

func (l *leader) fetch(offset int64, leaderEpoch int32) error {
	pace := l.Partitions.NewPace()
	f := replica.Fetch{Pace: &pace}
	var readErr error
	err := l.Partitions.NewConsumer(l.Scope, func() {}).Fetch(&f, l.Host.Now().Add(time.Second), func() (int, error) {
		f.BeginPass(1)
		defer f.EndPass()
		var result replica.ReadResult
		result, readErr = f.Read(l.topic, &replica.ReadRequest{LeaderEpoch: leaderEpoch, Offset: offset, MaxBytes: 1 << 20})
		if result.Records != nil {
			result.Records.Release()
		}
		return 0, nil
	})
	return cmp.Or(err, readErr)
}

func (l *leader) find(target int64, leaderEpoch int32) error {
	queries := []replica.OffsetQuery{{Topic: l.topic, LeaderEpoch: leaderEpoch, Target: target}}
	require.NoError(l.T, l.Partitions.FindOffsets(l.Scope, l.Host.Now().Add(time.Second), queries))
	return queries[0].Err
}

func (l *leader) beginMove(to *corerig.Broker) {
	l.Commit(&metadatapb.BeginMove{Stream: uint64(l.partition.ID), LeaderEpoch: l.partition.Epoch, To: &to.Member.NodeID})
}

// moveTo moves the partition, and returns its next leader.
func (l *leader) moveTo(to *corerig.Broker) *leader {
	l.beginMove(to)
	p := to.AwaitPartition()
	return &leader{Broker: to, partition: p, topic: to.Topics.Live(corerig.Topic)}
}

func TestAStaleLeaderRefuses(t *testing.T) {
	corerig.CheckQueries(t, func(b *corerig.Broker) []corerig.Query {
		l := startLeader(b)
		queries := []corerig.Query{
			{Name: "fetch", Ask: func() error { return l.fetch(0, anyEpoch) }},
			{Name: "log start", Ask: func() error { return l.find(replica.Earliest, anyEpoch) }},
			{Name: "log end", Ask: func() error { return l.find(replica.Latest, anyEpoch) }, Linearizable: true},
			{Name: "epoch end", Ask: func() error { return l.find(replica.EpochEnd, anyEpoch) }, Linearizable: true},
			{
				Name: "fetch beyond the end", Ask: func() error { return l.fetch(5, anyEpoch) },
				Answer: partition.ErrOffsetOutOfRange, Linearizable: true,
			},
			{
				Name: "sequence gap", Ask: func() error { return l.produce(5) },
				Answer: partition.ErrOutOfOrderSequence, Linearizable: true,
			},
		}
		for i := range queries {
			queries[i].Refusal = replica.ErrNotLeader
		}
		return queries
	})
}

func TestRequestsMustNameTheCurrentLeaderEpoch(t *testing.T) {
	corerig.Run(t, "epochs", corerig.VolumeWAL, func(r *corerig.Rig) {
		l := startLeader(r.NewBroker()).moveTo(r.NewBroker().Start())
		for epoch, want := range []error{partition.ErrFencedLeaderEpoch, nil, partition.ErrUnknownLeaderEpoch} {
			assert.ErrorIs(r.T, l.fetch(1, int32(epoch)), want)
			assert.ErrorIs(r.T, l.find(replica.Latest, int32(epoch)), want)
			assert.ErrorIs(r.T, l.find(replica.EpochEnd, int32(epoch)), want)
		}
	})
}

// The requests come with a view of the topic in which the partition is still here.
func TestADepartingPartitionRefuses(t *testing.T) {
	for _, c := range []struct {
		name   string
		depart func(*replica.Partition)
		fetch  error
	}{
		{"drained", (*replica.Partition).Drain, nil},
		{"yielded", func(p *replica.Partition) {
			p.Drain()
			p.Yield()
		}, replica.ErrMoving},
		{"closed", func(p *replica.Partition) { p.Close(replica.ErrNotLeader) }, replica.ErrNotLeader},
	} {
		corerig.Run(t, c.name, corerig.VolumeWAL, func(r *corerig.Rig) {
			l := startLeader(r.NewBroker())
			c.depart(l.partition)
			assert.ErrorIs(r.T, l.fetch(0, anyEpoch), c.fetch)
			assert.ErrorIs(r.T, l.find(replica.Latest, anyEpoch), replica.ErrNotLeader)
			assert.ErrorIs(r.T, l.find(replica.EpochEnd, anyEpoch), replica.ErrNotLeader)
			assert.ErrorIs(r.T, l.produce(1), replica.ErrNotLeader)
			_, err := l.partition.SealedEnd(r.Scope)
			assert.ErrorIs(r.T, err, replica.ErrNotLeader)
			assert.EqualValues(r.T, 1, l.partition.Stream.DurableEnd())
		})
	}
}

// The refusal is fatal to a producer, and false if the topic was promoted while another broker led it.
func TestAStaleLeaderDoesNotSayThatATopicIsBeingImported(t *testing.T) {
	corerig.CheckQueries(t, func(b *corerig.Broker) []corerig.Query {
		imported := &metadatapb.Import{Version: 1, Phase: metadata.ImportCopying, Starts: []int64{0}}
		_, err := b.Start().Admin.CreateTopic(b.Scope, &admin.TopicSpec{Name: corerig.Topic, Partitions: 1, Import: imported})
		require.NoError(b.T, err)
		p := b.AwaitPartition()
		produce := func() error { return b.Append(p, batch.Plain()) }
		return []corerig.Query{{Name: "produce", Ask: produce, Answer: replica.ErrPolicy, Refusal: replica.ErrNotLeader}}
	})
}

func TestCatchUpPublishesWhatWasCommitted(t *testing.T) {
	corerig.Run(t, "new topic", corerig.VolumeWAL, func(r *corerig.Rig) {
		b, id := r.NewBroker().Start(), uuid.UUID{7}
		r.Controllers.CommitUnseen(
			&metadatapb.CreateTopic{Name: corerig.Topic, Id: id[:], Nonce: id[:], Owners: []int32{b.Member.NodeID}})
		require.NoError(r.T, b.Topics.CatchUp(r.Scope))
		assert.NotNil(r.T, b.Topics.Live(corerig.Topic))
	})
}

func TestOnlyTheLeaderOfItsEpochDrivesAMove(t *testing.T) {
	corerig.Run(t, "move", corerig.VolumeWAL, func(r *corerig.Rig) {
		l := startLeader(r.NewBroker())
		next := l.moveTo(r.NewBroker().Start())
		next.beginMove(l.Broker)
		current := metadata.Move{Stream: uint64(next.partition.ID), LeaderEpoch: next.partition.Epoch}
		earlier := metadata.Move{Stream: current.Stream, LeaderEpoch: l.partition.Epoch}
		assert.True(r.T, next.Replicas.Drives(current))
		assert.False(r.T, next.Replicas.Drives(earlier))
		assert.False(r.T, l.Replicas.Drives(current))
	})
}

// Each broker makes more moves than it may drive at a time.
func TestMovesReturnTheirTurnsAndProducerMemory(t *testing.T) {
	corerig.Run(t, "moves", corerig.VolumeWAL, func(r *corerig.Rig) {
		l := startLeader(r.NewBroker())
		other := r.NewBroker().Start()
		for range 2 * (replica.MovesMax + 1) {
			require.Positive(r.T, l.Memory.Used())
			require.NoError(r.T, l.Storage.Engine.Flush(r.Scope)) // only a few ranges may be pending upload
			former := l.Broker
			l = l.moveTo(other)
			r.Await("the former leader has freed its producers", func() bool { return former.Memory.Used() == 0 })
			other = former
		}
		assert.NoError(r.T, l.produce(1))
	})
}

func TestAReadThatIsCutToNothingReturnsItsSlab(t *testing.T) {
	corerig.Run(t, "cut", corerig.VolumeWAL, func(r *corerig.Rig) {
		l := startLeader(r.NewBroker())
		read, err := l.partition.Stream.Read(r.Scope, 0, 1, 1<<10, false)
		require.NoError(r.T, err)
		require.Positive(r.T, l.Slabs.Held(wal.HolderAnswer))
		new(replica.Fetch).CutRead(&replica.ReadResult{Records: read}, 0)
		assert.Zero(r.T, l.Slabs.Held(wal.HolderAnswer))
	})
}

// That offset may lie beyond the end of the former leader's log.
func TestAFormerLeaderIgnoresTheLogStartOfALaterEpoch(t *testing.T) {
	corerig.Run(t, "trim", corerig.VolumeWAL, func(r *corerig.Rig) {
		former := startLeader(r.NewBroker())
		next := former.moveTo(r.NewBroker().Start())
		require.NoError(r.T, next.produce(1))
		require.NoError(r.T, former.Storage.Engine.Flush(r.Scope))
		require.NoError(r.T, next.Storage.Engine.Flush(r.Scope))
		r.Commit(&metadatapb.TrimStreams{Entries: []*metadatapb.TrimEntry{
			{Stream: uint64(next.partition.ID), LeaderEpoch: next.partition.Epoch, Offset: 1},
		}})
		assert.EqualValues(r.T, 1, next.partition.SyncedLogStart())
		assert.Zero(r.T, former.partition.SyncedLogStart())
	})
}

// After the move, the search reads the record from the former leader's WAL.
func TestASearchByTimestampReturnsItsSlabs(t *testing.T) {
	corerig.Run(t, "search", corerig.VolumeWAL, func(r *corerig.Rig) {
		l := startLeader(r.NewBroker())
		require.NoError(r.T, l.find(0, anyEpoch))
		require.NoError(r.T, l.moveTo(r.NewBroker().Start()).find(0, anyEpoch))
		assert.Zero(r.T, l.Slabs.Held(wal.HolderAnswer))
	})
}
