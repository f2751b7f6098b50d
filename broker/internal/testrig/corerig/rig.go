package corerig

import (
	"fmt"
	"testing"
	"time"
	"uuid"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// WAL is a kind of WAL.
type WAL string

// The kinds of WAL.
const (
	VolumeWAL WAL = "volume"
	ObjectWAL WAL = "object"
)

// WALs lists both kinds.
var WALs = []WAL{VolumeWAL, ObjectWAL}

var clusterID = uuid.UUID{0xc1}

// Rig is a world with one machine, on which the test and its brokers run.
type Rig struct {
	T           *testing.T
	Host        host.Host
	Scope       *host.Scope // ends after ten simulated minutes
	World       *sim.World
	Controllers *Controllers
	WAL         WAL

	brokers int32
}

// Run runs a subtest in a task of a new world. The cluster is at the newest feature level, and has no brokers yet.
func Run(t *testing.T, name string, kind WAL, test func(r *Rig)) {
	t.Run(fmt.Sprint(kind, "/", name), func(t *testing.T) {
		w := sim.New(sim.Config{Seed: 1})
		t.Cleanup(func() { require.NoError(t, w.Close()) })
		require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
			sc, cancel := sc.Child(h.Now().Add(10 * time.Minute))
			defer cancel()
			r := &Rig{T: t, Host: h, Scope: sc, World: w, Controllers: newControllers(h), WAL: kind}
			r.Commit(&metadatapb.InitCluster{ClusterId: clusterID[:], Format: metadata.FormatVersion})
			r.Commit(&metadatapb.RaiseLevel{Level: uint32(metadata.LevelNewest)})
			test(r)
			return nil
		}))
	})
}

// Commit commits a command, which must not be refused.
func (r *Rig) Commit(body any) *metadatapb.Result {
	r.T.Helper()
	result, err := r.Controllers.Propose(r.Scope, metadata.NewCommand(body))
	require.NoError(r.T, err)
	require.Zero(r.T, result.GetRefusal(), result.GetDetail())
	return result
}

// Sleep lets simulated time pass.
func (r *Rig) Sleep(d time.Duration) {
	r.T.Helper()
	require.NoError(r.T, r.Host.Sleep(r.Scope, d))
}

// Await waits for up to a simulated minute until done.
func (r *Rig) Await(what string, done func() bool) {
	r.T.Helper()
	for until := r.Host.Now().Add(time.Minute); !done(); r.Sleep(10 * time.Millisecond) {
		require.Less(r.T, r.Host.Now(), until, "waiting until %s", what)
	}
}

// Broker has the parts of a broker that lie below its coordinators and front ends.
type Broker struct {
	*Rig
	Lease      *Lease
	Slabs      *wal.SlabPool
	WALStores  bucket.WALStores
	Memory     *clientmem.Pool
	Supervisor *supervisor.Supervisor
	Member     *session.Member
	Storage    *storage.Storage
	Topics     *replica.Topics
	Partitions *replica.Partitions
	Admin      *admin.Admin
	Replicas   *replica.Manager // set by Start

	reconciler *reconcile.Loop
	server     *rpc.Server
}

// NewBroker assembles a broker as package broker does. A test may add coordinators to it before it calls Start.
func (r *Rig) NewBroker() *Broker {
	h, counters := r.Host, &stats.Counters{}
	slabs, err := wal.NewSlabPool(h, 16, 256<<10)
	require.NoError(r.T, err)
	r.brokers++
	b := &Broker{
		Rig: r, Lease: &Lease{h: h}, Slabs: slabs, Memory: clientmem.NewPool(64 << 20), Supervisor: supervisor.New(h),
		reconciler: reconcile.New(h),
	}
	self := rpc.Identity{Cluster: rpc.Cluster(clusterID), Node: r.brokers, Roles: rpc.RoleBroker}
	address := fmt.Sprint("m:", 7000+r.brokers)
	b.server = rpc.NewServer(h, rpc.ServerConfig{Identity: self, Listen: address})
	pool := rpc.NewPool(r.Scope, h, rpc.PoolConfig{Identity: self})
	identity := session.Config{Disk: uuid.UUID{byte(r.brokers)}, Address: address, ObjectWAL: r.WAL == ObjectWAL}
	controllers := session.Clustered(h, link{r.Controllers, b.Lease, pool})
	b.Member = session.New(b.Supervisor, r.brokers, identity, r.Controllers, controllers)
	b.Storage = storage.New(b.Supervisor, b.Member, storage.Config{
		Slabs: slabs, WALCapacity: 2 << 20, ObjectWAL: r.WAL == ObjectWAL, WALLinger: time.Millisecond,
		Stream:          stream.Config{UploadAge: 10 * time.Second, UploadBytes: 1 << 20, ColdBytes: 16 << 20},
		QuarantineEvery: 5 * time.Second, SweepEvery: time.Minute, Reconciler: b.reconciler, WALStores: &b.WALStores,
	}, r.World.Store(h), counters)
	settings := clustersettings.Fixed(clustersettings.Defaults())
	b.Topics = replica.NewTopics(h, b.Member, b.Storage.Handovers, settings, counters)
	b.Partitions = replica.NewPartitions(b.Supervisor, b.Member, b.Storage, b.Topics, counters,
		b.Memory.Share(clientmem.Producers, 0))
	b.Partitions.SetDecompressionMemory(8 << 20)
	b.Admin = admin.New(h, b.Member, b.Topics, b.Partitions, counters)
	return b
}

// Start registers the broker, and opens its WAL and its partitions.
func (b *Broker) Start() *Broker {
	b.Replicas = replica.NewManager(b.Partitions)
	b.Supervisor.Start(b.Scope, func() {})
	b.Supervisor.Go("broker.reconcile", b.reconciler.Run)
	sc := b.Supervisor.Root
	b.Replicas.Register(b.server)
	b.Storage.Register(b.server)
	require.NoError(b.T, b.server.Start(sc))
	require.NoError(b.T, b.Member.Join(sc, "m:9092"))
	held := b.Storage.Resumable()
	b.Member.StartLease(b.Storage.Healthy, b.Storage.Load, b.Storage.RecoveryStalls)
	require.NoError(b.T, b.Storage.Open(sc, held, b.Replicas))
	require.NoError(b.T, b.Replicas.Open(sc))
	b.Replicas.Start()
	b.Partitions.Start(5 * time.Second)
	return b
}
