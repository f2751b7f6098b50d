package broker

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/bandwidth"
	"github.com/weirmq/weir/internal/manifest"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/stream"
	"github.com/weirmq/weir/wal"
)

// Config is what a broker is told. The caller fills it in; there are no defaults.
type Config struct {
	NodeID        int32
	Disk          metadata.UUID // of the node's data
	DataLabel     string        // what messages call the data directory, "" for none
	Listen        string        // Kafka address
	AdvertiseHost string        // what clients are told; "" = the host part of where it listens
	AdvertisePort int32         // 0 = the port it listens on
	AutoCreate    bool          // create topics that clients ask for
	Partitions    int32         // of a topic created without a number
	RequestMemory int64         // bytes of requests in work at a time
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

	// Nonce is the nonce of the broker's registration; zero = a random one.
	Nonce metadata.UUID
	// Registered, unless nil, is called once the broker has its epoch and before it touches a WAL or the store. An
	// error fails the start.
	Registered func(*host.Scope) error
	Bandwidth  int64 // bytes per second for fetches and the object store; 0 = unlimited
	// NoCollector stops a standalone broker from deleting garbage objects, for an owner that runs the collector itself.
	NoCollector bool
}

// Broker serves Kafka clients from the streams of one WAL. See the package comment.
type Broker struct {
	h     host.Host
	cfg   Config
	meta  metadata.Service
	store objectstore.Store
	apis  []api // what is served; the handlers reach the table through it

	cluster   metadata.UUID
	epoch     int64 // broker epoch of this run
	log       Log
	walID     wal.UUID
	walGen    int64
	home      host.Volume             // alone: where its WAL lies
	fence     *wal.Fence              // of a WAL on a volume
	session   Session                 // nil: alone
	vital     atomic.Pointer[heldWAL] // its log is there, and soon its engine, for the session's hooks
	scanned   atomic.Int64            // until when its log has to be there: a host.Time, 0 before its volume is
	engine    *stream.Engine
	catalog   *catalog
	manifests *manifest.Reader
	producer  producerIDs
	traffic   traffic

	moving     moving
	skipped    skipped
	trimmer    trimmer
	records    recordChecker
	keys       keyring
	quarantine *quarantine            // of its own WAL
	recoveries recoveries             // of other brokers' WALs
	shape      uint64                 // of metadata, that topics reflects; the follow task's
	deleting   map[metadata.UUID]bool // topics that a task deletes; the follow task's

	root          *host.Scope // every task of the broker
	cancel        func()
	work          *host.Group // background tasks that Stop waits for
	listener      host.Listener
	recovered     Recovered
	advertised    metadata.Endpoint
	requestMemory host.Semaphore
	largeRequests host.Semaphore // half of requestMemory, for those that are still read
	openings      stateTurns     // of partitions, in a cluster
	coordinators  stateTurns     // of coordinator partitions: they are few, and wait for no others
	buffers       buffers
	responders    responders
	copies        copyMemory
	counters      Counters
	draining      atomic.Bool
	unfit         atomic.Bool           // to hold its lease: the start has failed
	failed        host.Future[struct{}] // completed with what ended the broker by itself

	mu      host.Mutex // guards the fields below, and what recoveries says
	held    map[wal.UUID]*heldWAL
	conns   map[uint64]*conn
	lastID  uint64    // of a connection
	idle    host.Cond // signalled when conns becomes empty
	topics  topicIndex
	groups  groups
	applied uint64    // metadata index that topics reflects
	follows host.Cond // broadcast when applied moves, and when a partition has opened

	arrivals fetchWaiters // long polls to wake when a partition has opened
}

// connectionsMax bounds the open connections; past it a new one is closed at once.
const connectionsMax = 50_000

// New returns a broker that Start brings up.
func New(h host.Host, cfg Config, meta metadata.Service, store objectstore.Store) *Broker {
	b := &Broker{h: h, cfg: cfg, meta: meta, store: store, apis: apis, conns: map[uint64]*conn{},
		deleting: map[metadata.UUID]bool{}, held: map[wal.UUID]*heldWAL{}}
	if cfg.Volumes == nil {
		b.cfg.Volumes = dirVolumes{h}
	}
	b.traffic = newTraffic(bandwidth.New(h, cfg.Bandwidth), store)
	b.mu.Init(h)
	b.idle.Init(h, &b.mu)
	b.follows.Init(h, &b.mu)
	b.failed.Init(h)
	b.requestMemory.Init(h, cfg.RequestMemory)
	b.largeRequests.Init(h, cfg.RequestMemory/2)
	b.openings.init(h)
	b.coordinators.init(h)
	b.copies.most = max(cfg.RequestMemory/4, copiedBytesMax)
	b.topics.init()
	b.producer.init(b)
	b.responders.init(h)
	b.moving.init(h)
	b.skipped.init(h)
	b.trimmer.init(b)
	b.keys.init(h)
	b.recoveries.init(h)
	return b
}

// Start binds the listener, registers the broker, recovers its WAL, opens its partitions and accepts clients;
// who connects meanwhile waits. When it returns nil the broker serves; after an error the process should end.
func (b *Broker) Start(sc *host.Scope) error {
	b.root, b.cancel = sc.Child(0)
	b.work = host.NewGroup(b.h, b.root)
	// First, because a start that fails later has used up an epoch of the broker and one of each partition.
	l, err := b.h.Network().Listen(b.cfg.Listen)
	if err != nil {
		b.cancel()
		return fmt.Errorf("listen for Kafka clients on %s: %w; is another server running? (--listen)", b.cfg.Listen, err)
	}
	b.listener = l
	b.work.Go("broker.watch", b.watch)
	began := b.h.Now()
	if err := b.start(); err != nil {
		if b.failed.Done() {
			_, why := b.failed.Wait(nil, 0)
			err = fmt.Errorf("%w: %w", why, err)
		} else if b.session != nil && b.h.Now().Sub(began) > longStart {
			b.yield(err)
		}
		b.cancel()
		b.listener.Close()
		return err
	}
	b.work.Go("broker.follow", b.follow)
	if b.cfg.Cluster != nil {
		b.work.Go("broker.moves", b.driveMoves)
	}
	b.work.Go("broker.accept", b.accept)
	b.work.Go("broker.collect", b.collect)
	b.work.Go("broker.merge", b.runMerger)
	b.work.Go("broker.retention", retentionTask{b}.run)
	b.work.Go("broker.trim.upload", b.trimmer.runUploads)
	return nil
}

func (b *Broker) start() error {
	var err error
	if b.advertised, err = b.endpoint(b.listener.Addr()); err != nil {
		return err
	}
	if err := b.boot(b.root); err != nil {
		return err
	}
	return b.announce(b.root)
}

// Addr is where the broker listens.
func (b *Broker) Addr() string { return b.listener.Addr() }

// Counters returns the broker's numbers.
func (b *Broker) Counters() *Counters { return &b.counters }

// Engine returns the broker's streams, for their numbers.
func (b *Broker) Engine() *stream.Engine { return b.engine }

// Log returns the broker's WAL, for its numbers.
func (b *Broker) Log() Log { return b.log }

// Failed waits until the broker ends by itself (a dead WAL, a lost fence) and returns why.
func (b *Broker) Failed(sc *host.Scope) error {
	_, err := b.failed.Wait(sc, 0)
	return err
}

// fail ends the broker: nothing is acknowledged any more and every connection closes.
func (b *Broker) fail(err error) {
	b.h.Log().Error("broker failed; shutting down", "error", err)
	b.failed.Complete(struct{}{}, err)
	b.draining.Store(true)
	b.listener.Close()
	b.cutConns()
}

func (b *Broker) accept(sc *host.Scope) error {
	for {
		nc, err := b.listener.Accept(sc)
		if err != nil {
			if b.draining.Load() || sc.Err() != nil || errors.Is(err, host.ErrClosed) {
				return nil
			}
			b.h.Log().Warn("failed to accept connection", "error", err)
			if err := b.h.Sleep(sc, acceptRetry); err != nil {
				return nil
			}
			continue
		}
		if b.counters.Connections.Load() >= connectionsMax {
			b.h.Log().Warn("connection refused", "client", nc.Peer().Addr,
				"reason", "too many connections", "limit", connectionsMax)
			nc.Close()
			continue
		}
		b.counters.Connections.Add(1)
		b.h.Go(b.root, "broker.read", func(sc *host.Scope) { b.serve(sc, nc) })
	}
}

func (b *Broker) addConn(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastID++
	c.id = b.lastID
	b.conns[c.id] = c
}

func (b *Broker) dropConn(c *conn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, ok := b.conns[c.id]; ok {
		delete(b.conns, c.id)
		b.counters.Connections.Add(-1)
		if len(b.conns) == 0 {
			b.idle.Broadcast()
		}
	}
}
