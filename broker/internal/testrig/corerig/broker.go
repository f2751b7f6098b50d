package corerig

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// Topic is the name of the topic that CreateTopic creates.
const Topic = "orders"

// CreateTopic creates Topic with one partition, and returns that once it is open.
func (b *Broker) CreateTopic() *replica.Partition {
	_, err := b.Admin.CreateTopic(b.Scope, &admin.TopicSpec{Name: Topic, Partitions: 1})
	require.NoError(b.T, err)
	return b.AwaitPartition()
}

// AwaitPartition returns the partition of Topic once it is open on the broker.
func (b *Broker) AwaitPartition() (p *replica.Partition) {
	b.Await("the partition is open", func() bool {
		if t := b.Topics.Live(Topic); t != nil {
			p, _, _ = b.Topics.Lookup(t, 0)
		}
		return p != nil
	})
	return p
}

// CreateInternalTopic creates a coordinator's topic, and waits until all its partitions are open.
func (b *Broker) CreateInternalTopic(name string) {
	require.NoError(b.T, b.Admin.EnsureInternalTopic(b.Scope, name))
	b.Await(name+" is open", func() bool {
		for _, ref := range b.Topics.ByName(name).Partitions {
			if ref.Replica == nil || !ref.Replica.IsOpen() {
				return false
			}
		}
		return true
	})
}

type appended struct{ host.Future[replica.Appended] }

func (a *appended) Complete(at replica.Appended, err error) { a.Future.Complete(at, err) }

// Append appends a batch of one record, and returns the outcome. It does not wait for the end of a move.
func (b *Broker) Append(p *replica.Partition, options batch.Options) error {
	data, err := batch.Build(options, batch.Record{Value: []byte("value"), Timestamp: b.Host.Wall().UnixMilli()})
	require.NoError(b.T, err)
	var done appended
	done.Init(b.Host)
	a := replica.Append{Done: &done, NoWait: true}
	if a.Prepare(b.Scope, b.Scope.Until(), p, data, batch.Rules{}) {
		a.Submit(b.Scope, b.Scope.Until())
	}
	_, err = done.Wait(b.Scope, 0)
	return err
}

// OwnWAL returns the WAL that the broker writes.
func (b *Broker) OwnWAL() (w metadata.WAL) {
	b.Controllers.Read(func(s *metadata.State) { w, _ = s.WAL(b.Storage.WALID) })
	return w
}

// FenceUnseen has the controllers end the broker's epoch. The broker learns of it only if it catches up.
func (b *Broker) FenceUnseen() {
	b.Controllers.CommitUnseen(&metadatapb.Fence{Broker: b.Member.NodeID, Epoch: b.Member.Epoch})
}

// TakeOverWAL writes the fence word or the tombstone, as a recoverer does.
func (b *Broker) TakeOverWAL() {
	w := b.OwnWAL()
	if w.OfObjects() {
		want := objectwal.Expect{WAL: w.ID, Broker: 9, BrokerEpoch: 9, Generation: w.Generation + 1}
		_, _, err := objectwal.Fence(b.Scope, b.Host, objectwal.ReadConfig{Store: b.World.Store(b.Host)}, want)
		require.NoError(b.T, err)
		return
	}
	volume, err := b.Host.Disk().Volume(b.Scope, host.SharedVolumes+w.Volume.String())
	require.NoError(b.T, err)
	_, err = wal.TakeFence(b.Host, volume, "ring-"+w.ID.String()+".fence", w.ID, w.Generation+1)
	require.NoError(b.T, err)
}

// Query is a request that writes nothing, and that a broker must refuse once another may have replaced it (rule 28).
type Query struct {
	Name    string
	Ask     func() error
	Answer  error // that of the leader
	Refusal error // that of a broker that may have been replaced
	// Linearizable says that the broker must refuse also if its clock has stalled, so that it still trusts its leases.
	Linearizable bool
}

// CheckQueries puts each query to a leader. It then makes that broker stale, in every way and on both kinds of WAL, and
// requires a refusal. start prepares a broker and returns the queries. Each gets a broker of its own, because a lost
// fence that one query finds fails the WAL for the next.
func CheckQueries(t *testing.T, start func(*Broker) []Query) {
	var queries []Query
	Run(t, "start", VolumeWAL, func(r *Rig) { queries = start(r.NewBroker()) })
	for i, listed := range queries {
		for _, kind := range WALs {
			for _, state := range staleStates {
				if state.trustsLeases && kind == ObjectWAL && !listed.Linearizable {
					continue
				}
				Run(t, listed.Name+"/"+state.name, kind, func(r *Rig) {
					b := r.NewBroker()
					q := start(b)[i]
					require.ErrorIs(r.T, q.Ask(), q.Answer)
					state.enter(b)
					require.ErrorIs(r.T, q.Ask(), q.Refusal)
				})
			}
		}
	}
}

var staleStates = []struct {
	name         string
	trustsLeases bool
	enter        func(*Broker)
}{
	{"lease lapsed", false, func(b *Broker) { b.Lease.Lapsed = true }},
	{"replaced while its clock stalled", true, func(b *Broker) {
		b.TakeOverWAL()
		b.FenceUnseen()
	}},
	{"replaced after its read lease", false, func(b *Broker) {
		b.TakeOverWAL()
		b.Lease.ReadLeaseLapsed = true
		b.Controllers.Unreachable = true
	}},
}
