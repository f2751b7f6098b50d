package node

import (
	"cmp"
	"slices"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/objects/backup"
	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/drive"
	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// Config is what a node is told. The caller fills in all of it; sizes are in bytes.
type Config struct {
	NodeID        int32 // of a node without an identity yet; ignored afterwards
	Listen        string
	AdvertiseHost string
	AdvertisePort int32
	AutoCreate    bool
	// GroupInitialDelay is how long an empty consumer group waits for more members to join.
	GroupInitialDelay time.Duration

	// Store is where objects go; nil means the embedded file store on the volume "store".
	Store      objectstore.Store
	StoreLabel string // what messages call the embedded store
	// WALStore is a separate store for object WALs; nil means Store. PreviousWALStore is the one that the cluster is
	// leaving, and AbandonWALStore the id of one that is lost; see ErrWrongWALStore.
	WALStore, PreviousWALStore objectstore.Store
	AbandonWALStore            uuid.UUID
	// Zonal, unless nil, returns the single-zone stores that object WALs use in front of their store. The node calls it
	// every few seconds and follows a change while it runs, so it must not block.
	Zonal func() ZonalConfig
	// AbandonZonalStores lets Restore give up the records that were only in zonal stores which it cannot read.
	AbandonZonalStores bool
	// AdoptStore accepts a store that has neither the cluster's marker nor its objects; see ErrWrongStore.
	AdoptStore bool
	// AdoptEmptyStore is AdoptStore even if the metadata refers to objects and the store has none of them.
	AdoptEmptyStore bool
	// AdoptCopy accepts a data directory that is known to be a current copy; see ErrCopiedData.
	AdoptCopy bool
	// IgnoreClusters do not keep a new node from creating a cluster; see ErrOtherCluster.
	IgnoreClusters []uuid.UUID
	// RefuseRunning makes Restore check, for up to 7 s, that the cluster is not running; see ErrStillRunning.
	RefuseRunning bool
	// RequireStopped makes Restore refuse a cluster unless its bucket proves that it has stopped; see ErrMayBeRunning.
	RequireStopped bool
	// Backup, unless nil, is the store of the backups from which Restore fills the object store.
	Backup objectstore.Store
	// BackupProgress, unless nil, counts what Restore copies from there.
	BackupProgress *backup.Progress
	// Diskless keeps the metadata of a standalone server with ObjectWAL in the store, so that its volumes may be lost.
	Diskless bool
	// StorePut bounds one upload with the store's own retries; after that the stream engine tries again. 0 = 2 min.
	StorePut time.Duration
	// StoreCall bounds any other call to the store likewise; after that it has failed. 0 = 2 min.
	StoreCall time.Duration
	DataLabel string // what messages call the data directory, for commands to copy; "" for none
	// MarkerInterval is the least time between two writes of the cluster marker, for a Store that limits the writes to
	// one key. A stale copy of the data directory can go unnoticed for that much longer. 0 = no limit.
	MarkerInterval time.Duration

	Memory      int64 // for slabs, caches and requests
	SlabBytes   int   // one slab, at most 16 MiB; bounds a frame and so a batch
	WALCapacity int64 // of a new ring
	// ObjectWAL has the broker's WAL written to the object store and not to a volume; WALLinger is how long an object of
	// it waits for more records, 0 = 50 ms.
	ObjectWAL   bool
	WALLinger   time.Duration
	MetaBytes   int64 // of the controller's ring; a smaller one grows
	Collect     broker.Collect
	Merge       broker.Merge
	Retention   broker.Retention
	UploadAge   time.Duration // upload records this long after their append
	UploadBytes int64         // or when so many wait
	ObjectBytes int64         // about the most records in one object
	Bandwidth   int64         // bytes per second for fetches and the object store; 0 = unlimited
	Processors  int           // backlog readers beside producers get a rate for each; 0 = 2
	OpenFiles   int64         // the process's limit, of which clients get most; 0 = none
	// ClientMemory limits the state of clients if Memory is below 256 MiB, and so has no share for it; 0 = no limit.
	ClientMemory int64
	// ScaleMemory makes the node a scale model of a server, for simulations: Memory is divided by the server's formula,
	// whose fixed sizes shrink by the ratio of SlabBytes to 16 MiB. ClientMemory, unless 0, still limits client state.
	ScaleMemory bool
	// UploadConcurrency is how many uploads may be in flight; 0 = from 4 to 16, as many as raise the throughput.
	UploadConcurrency int
	// ScrubRate is the object store requests per second with which one broker looks for lost objects; 0 = it does not.
	ScrubRate int
	// ScrubPeriod is the time in which the scrub reads every object once; 0 = as often as ScrubRate allows.
	ScrubPeriod time.Duration
	// UsageEvery is how often the usage of tenants is stored; 0 = 10 s.
	UsageEvery time.Duration

	// MaxLevel holds the feature level down, so that an older release can still read the data; 0 = metadata.LevelNewest.
	// A standalone server and a new cluster raise their level to it at start. No cluster is upgraded beyond it.
	MaxLevel metadata.Level

	// RaftObserver lets a checker watch the controller of a cluster node; nil = none.
	RaftObserver controller.Observer
	// HastyFences is controller.Config.HastyFences.
	HastyFences bool

	// ClusterListen is the address of the node's rpc server: it is one of a cluster. "" = one process by itself, and
	// nothing of what follows counts.
	ClusterListen    string
	ClusterAdvertise string    // where other nodes reach it, "host:port"; "" = ClusterListen
	Roles            rpc.Roles // what it does; 0 = broker and controller
	Join             []string  // cluster addresses of other nodes
	// Form has a node without an identity found a cluster, if no node at the addresses of Join belongs to one. It
	// asks them for FormWait; 0 = 3 s.
	Form     bool
	FormWait time.Duration
	Rack     string        // where it is, for placement; "" = nowhere
	Lease    time.Duration // of brokers, the same on every node; 0 = 3 s
	Tick     time.Duration // of the controllers' Raft, the same on every node; 0 = what controller.Config says
	// GossipListen is the address of its gossip, which Gossip starts; "" or nil = none. GossipKey encrypts it.
	GossipListen, GossipKey string
	Gossip                  GossipStarter
	// StopDrain is how long Stop lets the broker drain; 0 = 30 s.
	StopDrain time.Duration
	// DrainDelay is for how much of that time, half at most, the broker still accepts clients while it is not ready, so
	// that a load balancer can notice. It then ends their connections gradually. 0 = they all end after the drain.
	DrainDelay time.Duration
	// Volumes brings the volumes of WALs to this machine; nil: all are there.
	Volumes host.Volumes
	// LocalWAL says that no other broker can read this one's WAL volume, so it never gives way to one.
	LocalWAL bool
	Drive    drive.Config // what the controller that leads does by itself

	// AssignNodeID makes a new broker-only node ask the cluster for an id instead of using NodeID.
	AssignNodeID bool
	// Instance is the fleet instance that this node runs on, if any. It implies AssignNodeID.
	Instance string
	Spot     bool // the machine is a spot instance, which has a lower price and may be reclaimed
	// Capacity is the network bytes per second, each way, that the balancer and autoscaler plan with; 0 = Bandwidth,
	// or 100 MiB if that is unlimited.
	Capacity int64
	// CPUTime returns the CPU time that the process has used on its Processors; nil = CPU time is not counted as load.
	CPUTime func() time.Duration
	Balance balance.Config
	Scale   scale.Config

	// NodeIDIsDefault means that nobody chose NodeID. A new node that joins a cluster uses it only if it is free, and
	// otherwise asks for an id as with AssignNodeID.
	NodeIDIsDefault bool
	// Resolve returns the "ip:port" addresses of an entry of Join. It is called for each attempt; nil dials the entry.
	Resolve Lookup
	// GossipMembers returns the cluster addresses of the members known at a gossip address; nil if Join has none.
	GossipMembers Lookup
	// GossipAdvertise is where other nodes reach GossipListen; "" lets Gossip decide.
	GossipAdvertise string
	// ForgetAfter is how long a stopped broker stays listed after its recovery; 0 = 10 s for an assigned id, else 1 h.
	ForgetAfter time.Duration
	// ClusterNetwork carries the connections between nodes, such as with TLS; nil = the host's network.
	ClusterNetwork host.Network
	// GossipOptional keeps the node running if gossip cannot start.
	GossipOptional bool

	// DefaultPartitions is the partition count of a topic that is created without one; 0 = 1.
	DefaultPartitions int32
	Groups            broker.GroupTimeouts
	Listeners         broker.Listeners
	Authorization     broker.Authorization
	Telemetry         broker.Telemetry
	Zones             broker.Zones
	// WALCommit is the commit policy of the broker's WAL; Default is adaptive. The zero value does not wait on a volume,
	// and waits for WALLinger on an object WAL, unless that is objectwal.NoLinger.
	WALCommit wal.CommitPolicy
	// WALLingerIsBudget makes one PUT per WALLinger a budget that the operator has set, unless the cluster has one. WAL
	// and relay objects grow to keep such a budget.
	WALLingerIsBudget bool
	// WALPutPrice is quoted in the advice for clients that wait for the request budget.
	WALPutPrice broker.PutPrice
	// Prices is reported with the node's usage, so that weir cost bills the cluster as its console does. It may be nil.
	Prices *cost.Prices
	// WALFullSize is nil except in a simulation with scaled records; see objectwal.Config.FullSize.
	WALFullSize func(entry []byte) int64
	// IndexMemory, unless 0, replaces the index cache's share of Memory, and manifests get half as much again. A
	// simulation with scaled records needs it, because indexes and manifests do not shrink with the records.
	IndexMemory int64
	// Waits, unless nil, is told what the node waits for, so that its owner can report that before Start returns.
	Waits *health.Waits
	// FencingFault, unless empty, says why one of the node's stores cannot fence. Health reports it as an outage.
	FencingFault string
	// LaterFencingFault, unless nil, is like FencingFault for a store that stops fencing while the node runs.
	LaterFencingFault func() string
	// DataStoreCannotFence says that FencingFault is about Store. Start then refuses to move a cluster's WALs into it.
	DataStoreCannotFence bool
	// RefuseStoredUsers says that no listener asks for a login, and that the operator has not confirmed that. Start
	// then refuses a cluster that has users.
	RefuseStoredUsers bool
	// GivenFlags has, by name, the text of the server flags that were set and that nodes compare. It tells a default
	// that was asked for from an omitted one; see Shared settings in docs/operate/configuration.md.
	GivenFlags map[string]string
	// SettingValues has shared settings by ID. They take precedence over the fields that some of them have.
	SettingValues map[clustersettings.ID]int64
}

// Both is what a node does that nothing else is said of.
const Both = rpc.RoleBroker | rpc.RoleController

func (c *Config) roles() rpc.Roles { return cmp.Or(c.Roles, Both) }

// clusterAddr is where other nodes reach this one.
func (c *Config) clusterAddr() string { return cmp.Or(c.ClusterAdvertise, c.ClusterListen) }

// others are the addresses of Join but for the node's own.
func (c *Config) others() []string {
	var list []string
	for _, a := range c.Join {
		if a != c.clusterAddr() && a != "" && !slices.Contains(list, a) {
			list = append(list, a)
		}
	}
	return list
}

// Default returns the configuration of a server on a machine that gives it memory bytes.
func Default(memory int64) Config {
	return Config{
		NodeID: 1, Listen: "127.0.0.1:9092", AutoCreate: true, GroupInitialDelay: 500 * time.Millisecond, Memory: memory,
		SlabBytes: serverSlabBytes, WALCapacity: 1 << 30, MetaBytes: 128 << 20,
		Collect:  broker.Collect{Every: 5 * time.Second, Grace: 10 * time.Second, Sweep: time.Hour, First: time.Minute},
		StorePut: storeCall, StoreCall: storeCall,
		UploadAge: 10 * time.Second, UploadBytes: 64 << 20, ObjectBytes: 256 << 20,
		WALCommit: wal.CommitPolicy{Adaptive: true},
	}
}

// storeCall is how long one call to the object store may take by default.
const storeCall = 2 * time.Minute

// controller returns the configuration of a controller without peers.
func (c *Config) controller(cluster uuid.UUID) controller.Config {
	return controller.Config{
		Volume: volumeMeta, Cluster: cluster, LogBytes: c.MetaBytes, SlabBytes: min(c.SlabBytes, 1<<20),
	}
}

// broker returns the configuration of the node's broker.
func (c *Config) broker() broker.Config {
	memory := c.memoryBudget()
	return broker.Config{
		Listen: c.Listen, AdvertiseHost: c.AdvertiseHost, AdvertisePort: c.AdvertisePort,
		DataLabel: c.DataLabel, AutoCreate: c.AutoCreate, Partitions: cmp.Or(c.DefaultPartitions, 1),
		GroupInitialDelay: c.GroupInitialDelay, Groups: c.Groups, SettingValues: c.SettingValues,
		Listeners: c.Listeners, Authorization: c.Authorization, Telemetry: c.Telemetry, Zones: c.Zones,
		Collect:       c.Collect,
		Merge:         c.Merge,
		Retention:     c.Retention,
		RequestMemory: memory.requests,
		WALCapacity:   c.WALCapacity,
		Bandwidth:     c.Bandwidth,
		Processors:    c.Processors,
		OpenFiles:     c.OpenFiles,
		ScrubRate:     c.ScrubRate,
		ScrubPeriod:   c.ScrubPeriod,
		UsageEvery:    c.UsageEvery,
		ObjectWAL:     c.ObjectWAL, WALLinger: c.WALLinger, WALCommit: c.WALCommit, WALPutPrice: c.WALPutPrice,
		WALLingerIsBudget: c.WALLingerIsBudget,
		WALFullSize:       c.WALFullSize,
		ClientMemory:      memory.clients,
		ProducerMemory:    memory.producers,
		PartitionMemory:   c.partitionMemory(),
		Stream: stream.Config{
			UploadAge: c.UploadAge, UploadBytes: memory.uploadBytes, ObjectBytes: c.ObjectBytes,
			IndexCacheBytes: memory.indexes, BlockCacheBytes: memory.blocks, ColdBytes: memory.cold,
			MaxEntries: memory.entries, UploadConcurrency: c.UploadConcurrency,
		},
	}
}
