package storage

import (
	"errors"
	"log/slog"
	"math"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/reconcile"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/broker/objects/merge"
	"github.com/weirmq/weir/broker/objects/scrub"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/bandwidth"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
	"github.com/weirmq/weir/wal/walhint"
	"github.com/weirmq/weir/wal/zonal"
)

// Config is the storage part of broker.Config, which documents the fields.
type Config struct {
	DataLabel   string
	Volumes     host.Volumes
	Slabs       *wal.SlabPool
	WALCapacity int64
	WALStores   *bucket.WALStores
	ObjectWAL   bool
	WALCommit   wal.CommitPolicy
	WALLinger   time.Duration
	WALBudget   func() float64     // see objectwal.Config.Budget
	WALFullSize func([]byte) int64 // see objectwal.Config.FullSize
	Stream      stream.Config
	Merge       merge.Config
	Bandwidth   int64
	Processors  int
	ScrubRate   int
	ScrubPeriod time.Duration
	StoreOutage func() time.Duration
	LocalWAL    bool

	QuarantineEvery time.Duration   // between checks for holes
	SweepEvery      time.Duration   // between checks for volumes of released WALs
	Reconciler      *reconcile.Loop // deletes those volumes
}

// Streams is what storage needs to know about the contents of streams.
type Streams interface {
	// NewShadow implements stream.Config.NewShadow.
	NewShadow(id stream.ID, epoch stream.Epoch, at int64, state []byte) (stream.Shadow, error)
	// DurableEnds returns the offset after the last durable record of each open stream.
	DurableEnds() map[uint64]int64
}

// Storage is the WAL that one broker epoch writes, and the stream engine over it. It also serves that WAL's pending
// records to other brokers, and recovers the WALs of fenced brokers.
//
// The broker writes to a WAL only while metadata names it as the holder (rule 5). Open makes the WAL check the fence
// and the lease before every acknowledgement (rule 6), so a broker that has been replaced acknowledges nothing that its
// successor lacks.
//
// The starting task calls Open, and the stopping task calls Close. Heartbeats and RPC handlers may run before Open has
// returned. They learn how far it has come from the atomic fields vital, scanned and up.
type Storage struct {
	Handovers *Handovers
	Scrubber  *scrub.Scrubber
	Pause     Pause

	readBack atomic.Int64 // see ReadBackBytes
	Repairs  Repairs

	zonal atomic.Pointer[zonal.Writer] // of the broker's own WAL; nil without zonal stores

	// Set by Open.
	Log        Log
	Engine     *stream.Engine
	WALID      uuid.UUID
	Recovered  Recovered
	walGen     int64
	fence      *wal.Fence      // of a WAL on a volume
	hints      *walhint.Writer // of a WAL on a volume
	catalog    *catalog
	manifests  *manifest.Reader
	quarantine *quarantine
	streams    Streams

	h          host.Host
	cfg        *Config
	sup        *supervisor.Supervisor
	member     *session.Member
	meta       metadata.Service
	counters   *stats.Counters
	observer   observer
	traffic    traffic
	keys       keyring
	held       *heldWALs
	volumes    *volumes
	peers      *peers
	deployment deployment
	lastRun    walhint.Hint // of the object WAL that this data directory wrote last

	vital   atomic.Pointer[heldWAL] // the log, and later the engine, for heartbeats during Open
	scanned atomic.Int64            // the host.Time by which the log must be open; 0 until its volume is attached
	up      atomic.Bool             // the WAL is recovered, so other brokers can read it

	stall      stallWatch
	fenceCheck sharedFenceCheck
	recoveries progressList

	partitionLines stats.LogLimiter
}

// New returns storage that is not open yet.
func New(
	sup *supervisor.Supervisor, member *session.Member, cfg Config, store objectstore.Store, counters *stats.Counters,
) *Storage {
	h, meta, held := sup.Host, member.Meta, newHeldWALs(sup.Host)
	if cfg.Volumes == nil {
		cfg.Volumes = dirVolumes{h}
	}
	if cfg.WALStores == nil {
		cfg.WALStores = &bucket.WALStores{}
	}
	own := &Storage{
		Handovers: newHandovers(h), h: h, cfg: &cfg, sup: sup, member: member, meta: meta, counters: counters, held: held,
		volumes: &volumes{h: h, cfg: &cfg, member: member, meta: meta},

		partitionLines: stats.LogLimiter{Lines: 100, Interval: time.Minute},
	}
	own.observer = observer{clock: h, counters: counters}
	own.traffic = newTraffic(bandwidth.New(h, cfg.Bandwidth), store, cfg.WALStores.Own, &own.observer)
	own.traffic.limiter.Pacer.Processors = cfg.Processors
	own.Scrubber = scrub.New(scrub.Config{
		Host: h, Meta: meta, Store: own.traffic.background, Leads: member.IsFirstLive,
		Rate: cfg.ScrubRate, Period: cfg.ScrubPeriod,
	})
	own.Repairs = Repairs{own}
	own.volumes.mu.Init(h)
	own.recoveries.mu.Init(h)
	own.keys.init(h)
	own.Pause.init(h)
	own.stall.init(own)
	own.peers = &peers{
		h: h, member: member, meta: meta, storage: own, held: held, handovers: own.Handovers, reads: newReadLimiter(h),
	}
	own.deployment = standalone{own, newRecoverer(own)}
	if member.Failover() {
		own.deployment = clustered{own, newRecoverer(own)}
	}
	return own
}

// Resumable returns the WALs of earlier runs that registration gave back to this broker to write.
func (own *Storage) Resumable() (held []metadata.WAL) {
	own.meta.Read(func(s *metadata.State) {
		for _, w := range s.WALs() {
			mine := w.Held && w.Holder == own.member.NodeID && w.HolderEpoch == own.member.Epoch
			if mine && w.Resumed && w.Broker == own.member.NodeID {
				held = append(held, w)
			}
		}
	})
	return held
}

// StateFor returns the state of a stream at exactly start, where its range of that leader epoch begins (rule 26). It
// retries until the state is available or sc ends.
func (own *Storage) StateFor(
	sc *host.Scope, id stream.ID, epoch int32, start int64, turns *StateLimiter,
) ([]byte, error) {
	state, err := own.deployment.stateFor(sc, id, epoch, start, turns)
	if err == nil {
		window.Enter(own.h, window.RangeOpening)
	}
	return state, err
}

// LastCheckpoint returns the location of a stream's newest committed checkpoint.
func (own *Storage) LastCheckpoint(id stream.ID) (stream.Location, error) {
	return own.catalog.Checkpoint(id, math.MaxInt64)
}

// newCatalog returns the catalog through which an engine commits the uploads of a WAL that this broker holds at the
// given generation.
func (own *Storage) newCatalog(id uuid.UUID, generation int64) *catalog {
	return &catalog{
		meta: own.member.Repeating, cluster: own.member.ClusterID, broker: own.member.NodeID, epoch: own.member.Epoch,
		walID: id, walGen: generation, keys: &own.keys, manifests: own.manifests, scrubber: own.Scrubber,
	}
}

// Register adds the handlers for other brokers' requests to s. Call it before s is started; it does not matter whether
// the storage is open yet. Until it is, the handlers tell their callers to try again.
func (own *Storage) Register(s *rpc.Server) {
	s.Handle(rpc.Endpoint{Method: peer.MethodStateAt, Name: "broker.stateat", Handler: own.peers.serveStateAt,
		Concurrency: stateAtTasks})
	s.Handle(rpc.Endpoint{Method: peer.MethodReadOwed, Name: "broker.readowed", Handler: own.peers.serveReadOwed,
		Concurrency: readOwedTasks})
	s.Handle(rpc.Endpoint{Method: peer.MethodCanCommit, Name: "broker.cancommit", Handler: own.stall.serveCanCommit})
}

// CheckReady returns the error for a request from another broker that arrives before the WAL is recovered, or after
// this broker has failed.
func (own *Storage) CheckReady() error {
	if !own.up.Load() || own.sup.HasFailed() {
		return peer.Refuse(peer.CodeNotReady, "broker %d is not serving requests", own.member.NodeID)
	}
	return nil
}

// StoreIsFull reports whether this broker's uploads wait for space in the object store.
func (own *Storage) StoreIsFull() bool {
	vital := own.vital.Load()
	return vital != nil && vital.engine != nil && vital.engine.Stats().StoreFull
}

// Unreadable reports whether an opening failed because of the stream's own bytes, or because the stream is
// gone, and not because of the broker.
func Unreadable(err error) bool {
	return errors.Is(err, stream.ErrDamaged) || errors.Is(err, stream.ErrHole) || errors.Is(err, stream.ErrVersion) ||
		errors.Is(err, stream.ErrGone)
}

// PartitionLog returns the logger for one line about the trouble of a partition. One fault can hit every partition, so
// the lines beyond a rate are dropped, and the next one that is written counts them.
func (own *Storage) PartitionLog() *slog.Logger {
	switch suppressed, ok := own.partitionLines.Admit(own.h.Now()); {
	case !ok:
		return slog.New(slog.DiscardHandler)
	case suppressed > 0:
		return own.h.Log().With("suppressed", suppressed)
	}
	return own.h.Log()
}
