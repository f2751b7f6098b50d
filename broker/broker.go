package broker

import (
	"cmp"
	"fmt"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/backupcut"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/frontend/metering"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/importer"
	"github.com/weirmq/weir/broker/internal/kafka"
	"github.com/weirmq/weir/broker/internal/manager"
	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/share"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/internal/txncoord"
	"github.com/weirmq/weir/broker/internal/txncoord/txnrestore"
	"github.com/weirmq/weir/broker/internal/zoneroute"
	"github.com/weirmq/weir/broker/messaging"
	"github.com/weirmq/weir/broker/objects/restore"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// Config is what a broker is told. The caller fills it in; there are no defaults.
type Config struct {
	NodeID        int32
	Disk          uuid.UUID // of the node's data
	DataLabel     string    // what messages call the data directory, "" for none
	Listen        string    // Kafka address
	AdvertiseHost string    // what clients are told; "" = the host part of where it listens
	AdvertisePort int32     // 0 = the port it listens on
	AutoCreate    bool      // create topics that clients ask for
	Partitions    int32     // of a topic created without a number
	RequestMemory int64     // bytes of requests in work at a time
	// GroupInitialDelay is how long an empty group waits for more members to join.
	GroupInitialDelay time.Duration
	Collect           Collect
	Merge             Merge
	Retention         Retention
	Cluster           Cluster // nil: this broker is the only one
	Rack              string  // in a cluster: where it is, for placement; "" for nowhere
	Address           string  // in a cluster: "host:port" of its rpc server
	// Volumes brings the volumes of WALs to this machine in a cluster; nil: all are there (provider `dir`).
	Volumes     host.Volumes
	Slabs       *wal.SlabPool
	WALCapacity int64 // bytes of a new ring
	// ObjectWAL has the WAL written to the object store and not to a volume. WALLinger is how long an object of it
	// waits for more records; 0 = the default of wal/objectwal.
	ObjectWAL bool
	WALLinger time.Duration
	Stream    stream.Config
	// WALLingerIsBudget makes one PUT per WALLinger a budget that the operator has set, unless the cluster has one. WAL
	// and relay objects grow to keep such a budget.
	WALLingerIsBudget bool
	// WALCommit is the WAL's commit policy. The zero value does not wait on a volume; see objectwal.Config.Commit.
	WALCommit wal.CommitPolicy
	// WALPutPrice is quoted in the advice for clients that wait for the request budget.
	WALPutPrice PutPrice
	// WALFullSize is nil except in a simulation with scaled records; see objectwal.Config.FullSize.
	WALFullSize func(entry []byte) int64

	// Nonce is the nonce of the broker's registration; zero = a random one.
	Nonce uuid.UUID
	// Registered, unless nil, is called once the broker has its epoch and before it touches a WAL or the store. An
	// error fails the start.
	Registered func(*host.Scope) error
	Bandwidth  int64 // bytes per second for fetches and the object store; 0 = unlimited
	Processors int   // backlog readers beside producers get a rate for each; 0 = 2
	OpenFiles  int64 // the process's limit, of which clients get most; 0 = none
	// StoreOutage returns for how long the object store has not responded to this node, or 0. It may be nil.
	StoreOutage func() time.Duration
	// LocalWAL says that no other broker can read this one's WAL volume, so a stall does not make it give up its lease.
	LocalWAL bool
	// NoCollector stops a standalone broker from deleting garbage objects, for an owner that runs the collector itself.
	NoCollector   bool
	Groups        GroupTimeouts
	Listeners     Listeners
	Authorization Authorization
	Telemetry     Telemetry
	// Settings, unless nil, supplies the cluster's values in place of those of SharedSettings.
	Settings  *clustersettings.View
	ScrubRate int // object store requests per second of the background scrub; 0 = none
	// ScrubPeriod is the time in which the scrub reads every object once; 0 = as often as ScrubRate allows.
	ScrubPeriod time.Duration
	// SettingValues has shared settings by ID. They take precedence over the fields that some of them have.
	SettingValues map[clustersettings.ID]int64
	// ProducerMemory is the size of producer state at which partitions refuse new producers; 0 = unlimited.
	ProducerMemory int64
	// ClientMemory limits all state of clients together, producer state included.
	ClientMemory ClientMemory
	// WALStores, unless nil, are the separate stores of object WALs. They must be verified and marked before Start.
	WALStores *bucket.WALStores
	// Bound has the addresses of the Endpoints of a broker that this one replaces, with the same listeners. Those with
	// port 0 bind them again.
	Bound []string
	// UsageEvery is how often the usage of tenants is stored; 0 = 10 s. Their storage is sampled every sixth time.
	UsageEvery time.Duration
	Zones      Zones
	// PartitionMemory is the memory of its partitions up to which the broker opens dormant ones in the background;
	// 0 = unlimited.
	PartitionMemory int64
}

// GroupTimeouts are the time limits of consumer groups. A zero field means Kafka's default.
type GroupTimeouts struct {
	MinSession, MaxSession time.Duration // the session timeouts that a classic member may ask for
	OffsetRetention        time.Duration
	// The session timeout and heartbeat interval of members that use the consumer protocol (KIP-848).
	ConsumerSession, ConsumerHeartbeat time.Duration
}

// Broker serves Kafka clients from the streams of one WAL. See the package comment.
type Broker struct {
	h        host.Host
	cfg      Config
	store    objectstore.Store
	counters stats.Counters
	clients  *clientmem.Pool

	sup        *supervisor.Supervisor
	reconciler *reconcile.Loop
	member     *session.Member
	storage    *storage.Storage
	partitions *replica.Partitions
	groups     *groupcoord.Groups
	txns       *txncoord.Coordinator
	delivery   *delivery.Service
	shares     *share.Service
	replicas   *replica.Manager
	transfers  frontend.Transfers
	forwarder  *forward.Forwarder
	topics     *replica.Topics
	meter      *metering.Meter
	gateway    *frontend.Gateway
	messaging  *messaging.Service
	manager    *manager.Manager
	backups    *backupcut.Service
	importer   *importer.Service
	router     *zoneroute.Router // nil without zone routing
	frontends  []frontend.Frontend
	server     *kafka.Server // the first of frontends
	listens    bool
}

// New returns a broker that Start brings up.
func New(h host.Host, cfg Config, meta metadata.Service, store objectstore.Store) *Broker {
	cfg.Collect.Every = cmp.Or(cfg.Collect.Every, defaultCollectEvery)
	b := &Broker{h: h, cfg: cfg, store: store, sup: supervisor.New(h), reconciler: reconcile.New(h)}
	b.clients = clientmem.NewPool(cfg.ClientMemory.Size(cfg.Slabs))
	b.counters.ProducerStateLimit.Store(cfg.ProducerMemory)
	controllers := session.Standalone()
	if cfg.Cluster != nil {
		controllers = session.Clustered(h, cfg.Cluster)
	}
	b.member = session.New(b.sup, cfg.NodeID, session.Config{
		Disk: cfg.Disk, Nonce: cfg.Nonce, Rack: cfg.Rack, Address: cfg.Address,
		AdvertiseHost: cfg.AdvertiseHost, AdvertisePort: cfg.AdvertisePort, ObjectWAL: cfg.ObjectWAL,
	}, meta, controllers)
	b.storage = storage.New(b.sup, b.member, storage.Config{
		DataLabel: cfg.DataLabel, Volumes: cfg.Volumes, Slabs: cfg.Slabs, WALCapacity: cfg.WALCapacity,
		ObjectWAL: cfg.ObjectWAL, WALLinger: cfg.WALLinger, WALCommit: cfg.WALCommit, Stream: cfg.Stream, Merge: cfg.Merge,
		Bandwidth: cfg.Bandwidth, QuarantineEvery: cfg.Collect.Every, SweepEvery: cfg.Collect.Sweep,
		Processors: cfg.Processors, ScrubRate: cfg.ScrubRate, WALStores: cfg.WALStores, StoreOutage: cfg.StoreOutage,
		ScrubPeriod: cfg.ScrubPeriod,
		WALBudget:   b.walBudget, Reconciler: b.reconciler, LocalWAL: cfg.LocalWAL,
		WALFullSize: cfg.WALFullSize,
	}, store, &b.counters)
	topics := replica.NewTopics(h, b.member, b.storage.Handovers, cfg.settings(), &b.counters)
	b.topics = topics
	b.partitions = replica.NewPartitions(b.sup, b.member, b.storage, topics, &b.counters,
		b.clients.Share(clientmem.Producers, cfg.ProducerMemory))
	b.partitions.SetDecompressionMemory(cfg.RequestMemory / 2)
	b.partitions.SetPartitionMemory(cfg.PartitionMemory)
	if cfg.Telemetry.Traces != nil {
		b.partitions.SetTraces(cfg.Telemetry.Traces)
	}
	b.transfers = frontend.NewTransfers(h, cfg.RequestMemory)
	b.forwarder = forward.New(forward.Deps{
		Supervisor: b.sup, Member: b.member, Storage: b.storage, Topics: topics, Partitions: b.partitions,
		Responses: b.transfers.Outbound, Remote: b.transfers.Remote,
	})
	memory := coordinator.NewMemory(b.clients.Share(clientmem.Coordinators, 0))
	b.groups = groupcoord.NewGroups(b.sup, b.member, b.storage, topics, memory)
	admins := b.newAdmin()
	b.txns = txncoord.New(txncoord.Deps{
		Supervisor: b.sup, Member: b.member, Storage: b.storage, Topics: topics, Partitions: b.partitions,
		Groups: b.groups, Admin: admins,
	})
	b.delivery = delivery.New(delivery.Deps{
		Supervisor: b.sup, Member: b.member, Storage: b.storage, Topics: topics, Admin: admins, Memory: memory,
	})
	b.shares = share.New(share.Deps{
		Supervisor: b.sup, Member: b.member, Storage: b.storage, Topics: topics, Partitions: b.partitions,
		Groups: b.groups, State: b.delivery,
	})
	b.addFrontends(topics, admins)
	b.replicas = replica.NewManager(b.partitions)
	return b
}

// newAdmin returns the administration of topics, and adds the services that clean up after operators.
func (b *Broker) newAdmin() *admin.Admin {
	admins := admin.New(b.h, b.member, b.topics, b.partitions, &b.counters)
	admins.PurgeDeletedTopics(b.reconciler, b.cfg.Collect.Every, b.storage.StoreIsFull)
	b.backups = backupcut.New(backupcut.Deps{
		Host: b.h, Member: b.member, Storage: b.storage, Admin: admins, Store: b.store, Reconciler: b.reconciler,
		Every: b.cfg.Collect.Every,
	})
	return admins
}

// Start binds the listener, registers the broker, recovers its WAL, opens its partitions and accepts clients;
// who connects meanwhile waits. When it returns nil the broker serves; after an error it cannot be used again.
func (b *Broker) Start(sc *host.Scope) error {
	// First, because a start that fails later has used up an epoch of the broker and one of each partition.
	if err := b.Listen(); err != nil {
		return err
	}
	b.sup.Start(sc, b.gateway.Close)
	b.sup.Go("broker.watch", b.member.WatchController)
	b.sup.Go("broker.reconcile", b.reconciler.Run)
	began := b.h.Now()
	if err := b.start(b.sup.Root); err != nil {
		if b.sup.HasFailed() {
			err = fmt.Errorf("%w: %w", b.Failed(nil), err)
		} else {
			b.member.StartFailed(began, err)
		}
		b.sup.Cancel()
		b.gateway.Close()
		b.storage.DeleteLateVolume(sc)
		return err
	}
	b.replicas.Start()
	b.txns.Start()
	b.messaging.StartQueues()
	b.meter.Start()
	for _, f := range b.frontends {
		f.Start()
	}
	b.sup.Go("broker.accept", b.gateway.Accept)
	b.sup.Go("broker.collect", b.collect)
	b.sup.Go("broker.merge", b.storage.RunMerger)
	b.sup.Go("broker.scrub", b.storage.Repairs.RunScrub)
	if b.cfg.ClientMemory.Bytes > 0 {
		b.sup.Go("broker.memory", b.coverClientMemory)
	}
	if b.cfg.ObjectWAL {
		b.sup.Go("broker.budget", b.watchWALBudget)
	}
	b.partitions.Start(b.cfg.Collect.Every)
	return nil
}

// start registers the broker, recovers its WAL and opens its partitions. The lock on the data directory, which the
// node holds, is the proof that the last run is dead (rule 8).
func (b *Broker) start(sc *host.Scope) error {
	if err := b.storage.ReportLastRun(sc); err != nil {
		return err
	}
	if err := b.member.Join(sc, b.server.Addr()); err != nil {
		return err
	}
	held := b.storage.Resumable()
	b.member.StartLease(b.storage.Healthy, b.storage.Load, b.storage.RecoveryStalls) // before anything that takes long
	if b.cfg.Registered != nil {
		if err := b.cfg.Registered(sc); err != nil {
			return err
		}
	}
	if err := b.storage.Open(sc, held, b.replicas); err != nil {
		return err
	}
	if err := b.replicas.Open(sc); err != nil {
		return err
	}
	return b.member.Announce(sc)
}

// Failed waits until the broker ends by itself (a dead WAL, a lost fence) and returns why.
func (b *Broker) Failed(sc *host.Scope) error { return b.sup.AwaitFailure(sc, 0) }

// Stop drains the broker: no new requests are read, those in work are answered, everything durable is
// uploaded, the ranges are closed and the WAL gets its clean mark. An error means that something stayed
// in the WAL only; the next start recovers it. A range with a hole stays as it is, and is no error once what it
// left in the WAL is quarantined.
func (b *Broker) Stop(sc *host.Scope) error {
	b.sup.MarkDraining()
	b.gateway.Drain(sc)
	if b.router != nil {
		b.router.Stop(sc)
	}
	b.messaging.Stop(sc)
	b.meter.Stop(sc)
	b.replicas.Close(sc)
	err := b.storage.Close(sc)
	b.member.StopLease()
	b.sup.Stop()
	if err != nil {
		return fmt.Errorf("stop the broker: %w", err)
	}
	return nil
}

// Abort ends a started broker at once: it closes every connection, and Failed returns err.
func (b *Broker) Abort(err error) {
	b.sup.Fail(err)
	b.sup.Cancel()
}

// Discard ends a broker that Start was called on, without draining it: its listeners and connections close, its tasks
// are cancelled and its heartbeats stop. It does not wait for the tasks or close the WAL's files.
func (b *Broker) Discard() {
	b.sup.MarkDraining()
	b.gateway.Close()
	if b.sup.Root != nil { // nil if it could not listen
		b.sup.Cancel()
	}
	b.member.StopLease()
}

// Register makes s answer other brokers. It is called before s is started, and before or after Start: while the
// broker does not serve yet, they are told to ask again.
func (b *Broker) Register(s *rpc.Server) {
	b.replicas.Register(s)
	b.storage.Register(s)
	b.txns.Register(s)
	b.delivery.Register(s)
	b.shares.Register(s)
	b.forwarder.Register(s)
	b.messaging.Register(s)
	b.manager.Register(s)
	b.backups.Register(s)
	b.importer.Register(s)
	if b.router != nil {
		b.router.Register(s)
	}
}

// Drain has this broker's partitions taken over by others, and uploads what it owes, while it serves. It returns nil
// when nothing is left, or nobody is there to take it. Errors wrap ErrDrain and say what is left.
func (b *Broker) Drain(sc *host.Scope, until host.Time) error {
	b.meter.SampleStorage(sc)
	return b.storage.Drain(sc, until)
}

// Deregister ends this broker's epoch for good, after Stop, if it owes nothing, and releases its WAL. An error says why
// not: the others fence it, and recover what it left.
func (b *Broker) Deregister(sc *host.Scope, until host.Time) error {
	return b.member.Deregister(sc, until)
}

// RemoveWAL removes the WAL that Deregister has released. If that is not done in time, another broker finishes it.
func (b *Broker) RemoveWAL(sc *host.Scope, until host.Time) error {
	return b.storage.RemoveWAL(sc, until)
}

// EndTransactions ends the transactions of a cluster that is being restored. It is for node.Restore.
func EndTransactions(sc *host.Scope, logs *restore.Logs) (restore.Ending, error) {
	return txnrestore.End(sc, logs)
}
