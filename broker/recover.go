package broker

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/mutant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/stream"
	"github.com/weirmq/weir/wal"
)

// Recovery for others (PROTOCOL rules 7, 8, 18, 38). When a broker is fenced, metadata gives each WAL that it held to
// a recoverer. That broker reads the ring where it lies, and never writes it:
//
//	detach confirmed, attach → fence word of the generation, synced → metadata as it is now → scan, synced
//	→ MarkHole, SealRecovered
//	→ serve what is owed → upload → ReleaseWal → remove the files
//
// Each step may be repeated, by this broker or by a recoverer of a later generation, which begins at the attach.
// What is refused because somebody else is that by now ends the recovery here, and nothing else.

// recoveries are the WALs that are being recovered here.
type recoveries struct {
	running map[metadata.UUID]int64 // by WAL: the generation. The task "broker.recover"'s and, at their ends, theirs
	scans   host.Semaphore          // bounds those that scan a ring and seal …
	walks   host.Semaphore          // … and those that read a WAL of objects, which wait for the store
	turn    host.Mutex              // guards what follows
	reading *wal.Reading            // the memory of all of them; nil until the first
	scanned map[metadata.UUID]bool  // that have a turn of either kind, or wait for one
}

func (r *recoveries) init(h host.Host) {
	r.running, r.scanned = map[metadata.UUID]int64{}, map[metadata.UUID]bool{}
	r.scans.Init(h, scansAtOnce)
	r.walks.Init(h, scansAtOnce)
	r.turn.Init(h)
}

// errScanned ends an attempt while one of an older generation is not back from the same volume.
var errScanned = errors.New("broker: an earlier recovery on this broker is still reading the WAL")

// enter takes a turn for w, and returns what gives it back. A WAL has one at most, whoever is asked for it again: what
// hangs on its volume must not take those of others.
func (r *recoveries) enter(sc *host.Scope, w *metadata.WAL) (leave func(), err error) {
	turns := &r.scans
	if w.OfObjects() {
		turns = &r.walks
	}
	r.turn.Lock()
	busy := r.scanned[w.ID]
	r.scanned[w.ID] = true
	r.turn.Unlock()
	if busy {
		return nil, errScanned
	}
	if err := turns.Acquire(sc, 1); err != nil {
		r.forget(w.ID)
		return nil, err
	}
	return func() {
		turns.Release(1)
		r.forget(w.ID)
	}, nil
}

func (r *recoveries) forget(id metadata.UUID) {
	r.turn.Lock()
	defer r.turn.Unlock()
	delete(r.scanned, id)
}

// memory returns what rings are read with.
func (r *recoveries) memory(h host.Host) (*wal.Reading, error) {
	r.turn.Lock()
	defer r.turn.Unlock()
	if r.reading == nil {
		reading, err := wal.NewReading(h)
		if err != nil {
			return nil, err
		}
		r.reading = reading
	}
	return r.reading, nil
}

const (
	// scansAtOnce is how many WALs are scanned at a time; the others wait. What is served and uploaded is not bounded.
	scansAtOnce = wal.ScansAtOnce
	// Pauses after a step that failed.
	recoverRetryMin = 200 * time.Millisecond
	recoverRetryMax = 10 * time.Second
)

// startRecoveries begins to follow metadata for WALs to recover.
func (b *Broker) startRecoveries() {
	if b.cfg.Cluster == nil {
		return
	}
	b.work.Go("broker.recover", b.recoverLoop)
	b.work.Go("broker.recover.sweep", b.sweepLoop)
}

// recoverLoop is the task "broker.recover".
func (b *Broker) recoverLoop(sc *host.Scope) error {
	for seen := uint64(0); ; {
		for _, w := range b.toRecover() {
			b.beginRecovery(w)
		}
		index, err := b.meta.Wait(sc, seen, 0)
		if err != nil {
			return nil // watch sees it too
		}
		seen = index
	}
}

// toRecover lists the WALs that this broker holds and does not write.
func (b *Broker) toRecover() []metadata.WAL {
	var list []metadata.WAL
	b.meta.Read(func(s *metadata.State) {
		for _, w := range s.HeldBy(b.cfg.NodeID, b.epoch) {
			if w.ID != metadata.UUID(b.walID) && w.State != metadatapb.WalState_WAL_STATE_FRESH {
				list = append(list, w)
			}
		}
	})
	return list
}

// beginRecovery starts a task for w unless one is at work.
func (b *Broker) beginRecovery(w metadata.WAL) {
	if !b.claimRecovery(w) {
		return
	}
	r := &recovery{b: b, w: w}
	b.work.Go("broker.recover.wal", func(sc *host.Scope) error {
		if r.run(sc) {
			b.endRecovery(w)
		}
		return nil
	})
}

func (b *Broker) claimRecovery(w metadata.WAL) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	at := b.recoveries.running[w.ID]
	if at >= w.Generation || at > 0 && mutant.On(mutant.RecoveryNotRenewed) {
		return false
	}
	b.recoveries.running[w.ID] = w.Generation
	return true
}

// endRecovery forgets the task, unless one of a later generation has begun. A WAL that is still held is looked at again
// when metadata changes.
func (b *Broker) endRecovery(w metadata.WAL) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.recoveries.running[w.ID] == w.Generation {
		delete(b.recoveries.running, w.ID)
	}
}

// recovery is one WAL being recovered at one generation.
type recovery struct {
	b     *Broker
	w     metadata.WAL
	vol   host.Volume
	fence *wal.Fence
	held  *heldWAL // nil until the scan is over
}

// run recovers the WAL until it is released, or somebody else's, or the broker ends. It reports false for one that is
// not to be tried again.
func (r *recovery) run(sc *host.Scope) bool {
	probe.Hit(probe.BrokerRecoveryBegun)
	log := r.b.h.Log()
	log.Info("recovering a WAL for another broker", "wal", r.w.ID.String(), "broker", r.w.Broker,
		"generation", r.w.Generation)
	for wait := recoverRetryMin; ; wait = min(2*wait, recoverRetryMax) {
		err := r.attempt(sc)
		switch {
		case sc.Err() != nil:
			return true
		case err == nil:
			log.Info("WAL recovery completed", "wal", r.w.ID.String())
			return true
		case errors.Is(err, errKept):
			log.Error("retaining recovered WAL", "wal", r.w.ID.String(), "error", err)
			return false
		case r.overtaken(err):
			probe.Hit(probe.BrokerRecoveryOvertaken)
			log.Warn("WAL recovery reassigned to another broker", "wal", r.w.ID.String(), "generation", r.w.Generation,
				"error", err)
			return true
		}
		probe.Hit(probe.BrokerRecoveryAgain)
		log.Error("failed to recover another broker's WAL; retrying, its partitions are offline until then",
			"wal", r.w.ID.String(), "wait", wait, "error", r.b.explainWAL(r.w, err))
		for until := r.b.h.Now().Add(wait); r.b.h.Now() < until; {
			if errors.Is(err, wal.ErrMissing) && r.handBack(sc) {
				return true
			}
			if r.b.h.Sleep(sc, min(wait, handBackLook)) != nil {
				return true
			}
		}
	}
}

// handBackLook is how often a recoverer that does not find the volume looks whether who made it is back.
const handBackLook = 500 * time.Millisecond

// handBack has who made the WAL asked for it, if that broker is back, and reports whether it was: the volume is not
// here, as it may lie on a disk that only that broker's machine has.
func (r *recovery) handBack(sc *host.Scope) bool {
	var maker metadata.Broker
	r.b.meta.Read(func(s *metadata.State) { maker, _ = s.Broker(r.w.Broker) })
	if !maker.Live || maker.Draining || maker.ID == r.b.cfg.NodeID {
		return false
	}
	res, err := r.b.meta.Propose(sc, metadata.NewCommand(&metadatapb.AssignRecoverer{
		Wal: r.w.ID[:], Broker: maker.ID, Epoch: maker.Epoch, Replaces: r.w.Generation,
	}))
	if err != nil || res.GetRefusal() != metadatapb.Refusal_REFUSAL_NONE {
		return false
	}
	probe.Hit(probe.BrokerRecoveryHandedBack)
	r.b.h.Log().Info("WAL recovery reassigned to original broker", "wal", r.w.ID.String(), "broker", maker.ID)
	return true
}

// overtaken tells that err, or metadata, says that the WAL is not this broker's at this generation any more. A fence
// word that could not be read says nothing of that.
func (r *recovery) overtaken(err error) bool {
	return errors.Is(err, stream.ErrFenced) || errors.Is(err, wal.ErrFenced) && !errors.Is(err, host.ErrIO) || !r.current()
}

// current reports whether metadata as it is known here says that this broker holds the WAL at this generation.
func (r *recovery) current() (yes bool) {
	r.b.meta.Read(func(s *metadata.State) { yes = r.holds(s) })
	return yes
}

func (r *recovery) holds(s *metadata.State) bool {
	w, ok := s.WAL(r.w.ID)
	return ok && w.Held && w.Holder == r.b.cfg.NodeID && w.HolderEpoch == r.b.epoch && w.Generation == r.w.Generation
}

// attempt takes every step once.
func (r *recovery) attempt(sc *host.Scope) error {
	defer r.close(sc)
	if err := r.seal(sc); err != nil {
		return err
	}
	r.b.dawdle(sc, "broker.recover.before-upload")
	r.held.engine.Start(sc)
	if err := r.upload(sc); err != nil {
		return err
	}
	return r.release(sc)
}

// seal makes what the WAL owes readable and closes its open ranges.
func (r *recovery) seal(sc *host.Scope) error {
	if !r.w.OfObjects() { // before its turn to scan: a volume that hangs must not keep others back
		var err error
		if r.vol, err = r.b.deadVolume(sc, r.w); err != nil {
			return err
		}
	}
	leave, err := r.b.recoveries.enter(sc, &r.w)
	if err != nil {
		return err
	}
	defer leave()
	rec, err := r.takeOver(sc)
	if err != nil {
		return err
	}
	var ranges []stream.RangeInfo
	r.b.meta.Read(func(s *metadata.State) { ranges = rangesOn(s, r.w.ID) })
	found, err := r.held.engine.Recover(rec, ranges)
	if err != nil {
		return err
	}
	r.note(rec)
	// Before the seal: the next owners ask for the state of their ranges at once.
	r.b.hold(r.held)
	return r.sealRanges(sc, ranges, found)
}

// takeOver goes from the fence word to the scan, in the order of rule 7.
func (r *recovery) takeOver(sc *host.Scope) (*wal.Recovery, error) {
	if r.w.OfObjects() {
		return r.takeOverObjects(sc)
	}
	b, name := r.b, walFile(r.w.ID)
	if mutant.On(mutant.ScanBeforeFence) { // the word follows
		defer func() { r.fence, _ = wal.TakeFence(b.h, r.vol, name+fenceSuffix, wal.UUID(r.w.ID), r.w.Generation) }()
		return r.scan(sc, name)
	}
	var err error
	if r.fence, err = wal.TakeFence(b.h, r.vol, name+fenceSuffix, wal.UUID(r.w.ID), r.w.Generation); err != nil {
		return nil, fmt.Errorf("acquire the fence of WAL %s: %w", r.w.ID, err)
	}
	b.dawdle(sc, "broker.recover.after-fence")
	if !mutant.On(mutant.RecoveryStale) {
		if err := b.syncBriefly(sc); err != nil { // before the scan: a later commit trims what it would find
			return nil, fmt.Errorf("read current metadata: %w", err)
		}
	}
	return r.scan(sc, name)
}

// lookAgain reads what metadata says of the WAL now.
func (r *recovery) lookAgain() error {
	mine := false
	r.b.meta.Read(func(s *metadata.State) {
		if mine = r.holds(s) || mutant.On(mutant.AttachUnchecked); mine {
			r.w, _ = s.WAL(r.w.ID)
		}
	})
	if !mine {
		return fmt.Errorf("%w: WAL %s has a different holder or generation", stream.ErrFenced, r.w.ID)
	}
	return nil
}

// serveFrom makes an engine over what a log has, to be served and uploaded from here.
func (r *recovery) serveFrom(log Log) {
	held := &heldWAL{id: wal.UUID(r.w.ID), gen: r.w.Generation, log: log}
	held.catalog = r.b.newCatalog(held.id, held.gen)
	held.engine = stream.NewEngine(r.b.h, r.b.recoveredConfig(held), log, r.b.traffic.streams, held.catalog)
	r.held = held
}

// scan reads the ring and makes an engine over what it has.
func (r *recovery) scan(sc *host.Scope, name string) (*wal.Recovery, error) {
	b := r.b
	if err := r.lookAgain(); err != nil {
		return nil, err
	}
	reading, err := b.recoveries.memory(b.h)
	if err != nil {
		return nil, err
	}
	cfg := wal.ReadConfig{Reading: reading, Slabs: b.cfg.Slabs, Heads: batch.HeaderSize}
	b.meta.Read(func(s *metadata.State) { cfg.Whole = s.Pinned(r.w.ID) })
	if r.fence != nil {
		cfg.Fence = r.fence.Check
	}
	log, rec, err := wal.OpenReadOnly(sc, b.h, r.vol, name, cfg, wal.Expect{
		Cluster: wal.UUID(b.cluster), Volume: wal.UUID(r.w.Volume), WAL: wal.UUID(r.w.ID), Broker: r.w.Broker,
		Generation: r.w.Generation, Durable: wal.Position(r.w.Durable), Opened: b.openedAt(r.w.ID),
	})
	if err != nil {
		return nil, err
	}
	r.serveFrom(ringLog{log})
	return rec, nil
}

// recoveredConfig is that of the broker's own engine, with less memory: what is recovered is in the log and read by
// position.
func (b *Broker) recoveredConfig(held *heldWAL) stream.Config {
	cfg := b.streamConfig(held.log)
	cfg.Fatal = func(err error) { // a fence ends only the recovery
		if _, cloned := errors.AsType[*objectstore.ConflictError](err); cloned {
			b.fail(err)
		}
	}
	if b.cfg.Cluster != nil {
		cfg.Owed = func(sc *host.Scope, q stream.OwedRead) ([]stream.OwedEntry, error) {
			return b.readOwedBy(sc, q, held.engine)
		}
	}
	cfg.IndexCacheBytes, cfg.BlockCacheBytes = recoveredCache, recoveredCache
	if cfg.ColdBytes > 0 {
		cfg.ColdBytes = b.recoveredCold()
		if _, objects := held.log.(*objectLog); objects {
			cfg.ObjectBytes = min(cfg.ObjectBytes, cfg.ColdBytes/2)
			cfg.MaxPendingBytes = cfg.ColdBytes // none of it is in the slabs
			cfg.UseHeadroom = true              // releasing the WAL frees as much, and a standalone broker cannot start before
		}
	}
	return cfg
}

// recoveredCold bounds what is read back at a time of one recovered WAL.
func (b *Broker) recoveredCold() int64 { return max(b.cfg.Stream.ColdBytes/2, recoveredCache) }

// recoveredCache bounds what the engine of a recovered WAL keeps of objects: it reads checkpoints, once each.
const recoveredCache = 4 << 20

func (r *recovery) note(rec *wal.Recovery) {
	if r.b.cfg.Cluster == nil { // it is this broker's own, of the last run
		r.b.noteRecovery(r.w, rec)
		return
	}
	log := r.b.h.Log()
	log.Info("scanned another broker's WAL", "wal", r.w.ID.String(), "bytes", scannedBytes(r.w, rec),
		"entries", len(rec.Entries), "clean", rec.Clean)
	if rec.Torn.Frames > 0 {
		log.Warn("skipped a torn WAL tail with no record of acknowledgement", "position", uint64(rec.Torn.At),
			"bytes", rec.Torn.Bytes, "reason", rec.Torn.Why)
	}
	for _, d := range rec.Damage {
		log.Error("another broker's WAL is corrupt", "from", uint64(d.From), "to", uint64(d.To), "reason", d.Why)
	}
}

// close lets go of what an attempt holds.
func (r *recovery) close(sc *host.Scope) {
	if h := r.held; h != nil {
		r.b.letGo(h)
		_ = h.engine.Close() // its tasks end with the scope, too
		if low := h.catalog.keys.leave(h.catalog); low > 0 && sc.Err() == nil {
			_ = h.catalog.raise(sc, low) // else with the next key that is given up, or with the epoch
		}
		_ = h.log.Close(nil) // nothing was written, and it waits for nothing
		r.held = nil
	}
	if r.fence != nil {
		_ = r.fence.Close() // nothing was written
		r.fence = nil
	}
}
