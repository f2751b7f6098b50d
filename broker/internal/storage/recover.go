package storage

import (
	"cmp"
	"errors"
	"fmt"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
	"github.com/weirmq/weir/wal/walhint"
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

// recoverer recovers the WALs that this broker holds and does not write.
type recoverer struct {
	h       host.Host
	cfg     *Config
	sup     *supervisor.Supervisor
	member  *session.Member
	meta    metadata.Service
	storage *Storage
	held    *heldWALs
	volumes *volumes

	scans   host.Semaphore      // bounds those that scan a ring and seal …
	walks   host.Semaphore      // … and those that read a WAL of objects, which wait for the store
	turn    host.Mutex          // guards what follows
	running map[uuid.UUID]int64 // by WAL: the generation
	reading *wal.Reading        // the memory of all of them; nil until the first
	scanned map[uuid.UUID]bool  // that have a turn of either kind, or wait for one
}

func newRecoverer(s *Storage) *recoverer {
	h := s.h
	r := &recoverer{
		h: h, cfg: s.cfg, sup: s.sup, member: s.member, meta: s.meta, storage: s, held: s.held, volumes: s.volumes,
	}
	r.running, r.scanned = map[uuid.UUID]int64{}, map[uuid.UUID]bool{}
	r.scans.Init(h, scansAtOnce)
	r.walks.Init(h, scansAtOnce)
	r.turn.Init(h)
	return r
}

// errScanned ends an attempt while one of an older generation is not back from the same volume.
var errScanned = errors.New("broker: an earlier recovery on this broker is still reading the WAL")

// enter takes a turn for w, and returns what gives it back. A WAL has one at most, whoever is asked for it again: what
// hangs on its volume must not take those of others.
func (rc *recoverer) enter(sc *host.Scope, w *metadata.WAL) (leave func(), err error) {
	turns := &rc.scans
	if w.OfObjects() {
		turns = &rc.walks
	}
	rc.turn.Lock()
	busy := rc.scanned[w.ID]
	rc.scanned[w.ID] = true
	rc.turn.Unlock()
	if busy {
		return nil, errScanned
	}
	if err := turns.Acquire(sc, 1); err != nil {
		rc.forget(w.ID)
		return nil, err
	}
	return func() {
		turns.Release(1)
		rc.forget(w.ID)
	}, nil
}

func (rc *recoverer) forget(id uuid.UUID) {
	rc.turn.Lock()
	defer rc.turn.Unlock()
	delete(rc.scanned, id)
}

// memory returns what rings are read with.
func (rc *recoverer) memory(h host.Host) (*wal.Reading, error) {
	rc.turn.Lock()
	defer rc.turn.Unlock()
	if rc.reading == nil {
		reading, err := wal.NewReading(h)
		if err != nil {
			return nil, err
		}
		rc.reading = reading
	}
	return rc.reading, nil
}

const (
	// scansAtOnce is how many WALs are scanned at a time; the others wait. What is served and uploaded is not bounded.
	scansAtOnce = wal.ScansAtOnce
	// Pauses after a step that failed.
	recoverRetryMin = 200 * time.Millisecond
	recoverRetryMax = 10 * time.Second
)

// recoverLoop is the task "broker.recover".
func (rc *recoverer) recoverLoop(sc *host.Scope) error {
	for seen := uint64(0); ; {
		for _, w := range rc.toRecover() {
			rc.beginRecovery(w)
		}
		index, err := rc.meta.Wait(sc, seen, 0)
		if err != nil {
			return nil // watch sees it too
		}
		seen = index
	}
}

// toRecover lists the WALs that this broker holds and does not write.
func (rc *recoverer) toRecover() []metadata.WAL {
	var list []metadata.WAL
	rc.meta.Read(func(s *metadata.State) {
		for _, w := range s.HeldBy(rc.member.NodeID, rc.member.Epoch) {
			if w.ID != rc.storage.WALID && w.State != metadatapb.WalState_WAL_STATE_FRESH {
				list = append(list, w)
			}
		}
	})
	return list
}

// beginRecovery starts a task for w unless one is at work.
func (rc *recoverer) beginRecovery(w metadata.WAL) {
	if !rc.claimRecovery(w) {
		return
	}
	r := newRecovery(rc, w)
	rc.sup.Go("broker.recover.wal", func(sc *host.Scope) error {
		if r.run(sc) {
			rc.endRecovery(w)
		}
		return nil
	})
}

func (rc *recoverer) claimRecovery(w metadata.WAL) bool {
	rc.turn.Lock()
	defer rc.turn.Unlock()
	at := rc.running[w.ID]
	//guard:refuse Generation
	if at >= w.Generation {
		return false
	}
	rc.running[w.ID] = w.Generation
	return true
}

// endRecovery forgets the task, unless one of a later generation has begun. A WAL that is still held is looked at again
// when metadata changes.
func (rc *recoverer) endRecovery(w metadata.WAL) {
	rc.turn.Lock()
	defer rc.turn.Unlock()
	if rc.running[w.ID] == w.Generation {
		delete(rc.running, w.ID)
	}
}

// recovery is one WAL being recovered at one generation.
type recovery struct {
	rc    *recoverer
	w     metadata.WAL
	vol   host.Volume
	fence *wal.Fence
	held  *heldWAL // nil until the scan is over

	atStartup  bool  // a standalone broker is recovering its own WAL and does not serve yet
	cacheBytes int64 // the memory for the objects of an object WAL
	progress   *progress
	detach     *detachWatch // of the current attempt
}

func newRecovery(rc *recoverer, w metadata.WAL) *recovery {
	return &recovery{rc: rc, w: w, progress: &progress{clock: rc.h, wal: w.ID, generation: w.Generation}}
}

// run recovers the WAL until it is released, or somebody else's, or the broker ends. It reports false for one that is
// not to be tried again.
func (r *recovery) run(sc *host.Scope) bool {
	probe.Hit(probe.BrokerRecoveryBegun)
	log := r.rc.h.Log()
	log.Info("recovering a WAL for another broker", "wal", r.w.ID.String(), "broker", r.w.Broker,
		"generation", r.w.Generation)
	began := r.rc.h.Now()
	task := failing.WALRecovery.For(r.w.ID.String())
	defer task.Report(log, nil)
	r.rc.storage.recoveries.add(r.progress)
	defer r.rc.storage.recoveries.remove(r.progress)
	retry := backoff.Exponential{Min: recoverRetryMin, Max: recoverRetryMax}
	for {
		r.progress.beginAttempt()
		err := r.attempt(sc)
		switch {
		case sc.Err() != nil:
			return true
		case err == nil:
			log.Info("WAL recovery completed", "wal", r.w.ID.String(), "broker", r.w.Broker,
				"took", r.rc.h.Now().Sub(began).Round(time.Millisecond))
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
		slowProvider := !r.w.OfObjects() && errors.Is(err, host.ErrTimeout)
		if !slowProvider && !errors.Is(err, metadata.ErrNoLeader) { // another broker would wait just as long for those
			r.progress.fail()
		}
		task.Report(log, err)
		wait := retry.Next()
		log.Error("failed to recover another broker's WAL; retrying, its partitions are offline until then",
			"wal", r.w.ID.String(), "wait", wait, "error", r.rc.storage.explainWAL(r.w, err))
		for until := r.rc.h.Now().Add(wait); r.rc.h.Now() < until; {
			lacking := errors.Is(err, wal.ErrMissing) || errors.Is(err, bucket.ErrWrongWALStore) ||
				errors.Is(err, bucket.ErrZonalStores)
			if lacking && r.passOn(sc) {
				return true
			}
			if r.rc.h.Sleep(sc, min(wait, handBackLook)) != nil {
				return true
			}
		}
	}
}

// handBackLook is how often a recoverer that does not find the volume looks whether who made it is back.
const handBackLook = 500 * time.Millisecond

// overtaken tells that err, or metadata, says that the WAL is not this broker's at this generation any more. A fence
// word that could not be read says nothing of that.
func (r *recovery) overtaken(err error) bool {
	return errors.Is(err, stream.ErrFenced) || errors.Is(err, wal.ErrFenced) && !errors.Is(err, host.ErrIO) || !r.current()
}

// current reports whether metadata as it is known here says that this broker holds the WAL at this generation.
func (r *recovery) current() (yes bool) {
	r.rc.meta.Read(func(s *metadata.State) { yes = r.holds(s) })
	return yes
}

func (r *recovery) holds(s *metadata.State) bool {
	w, ok := s.WAL(r.w.ID)
	//guard:admit Held Holder HolderEpoch Generation
	//guard:stays Held the holder fields have no meaning without it, although they are zero then
	return ok && w.Held && w.Holder == r.rc.member.NodeID && w.HolderEpoch == r.rc.member.Epoch &&
		w.Generation == r.w.Generation
}

// attempt takes every step once.
func (r *recovery) attempt(sc *host.Scope) error {
	if r.rc.cfg.WALStores.IsAbandoned(r.w.Store) {
		return r.abandon(sc)
	}
	defer r.close(sc)
	attached, abort := sc.Child(0)
	defer abort()
	r.detach = &detachWatch{abort: abort}
	window.Enter(r.rc.h, window.RecoveryBegun)
	if err := r.seal(sc); err != nil {
		return err
	}
	r.rc.sup.InjectDelay(sc, "broker.recover.before-upload")
	window.Enter(r.rc.h, window.RecoverySealed)
	r.held.engine.Start(sc)
	if err := r.upload(attached); err != nil {
		return r.detach.explain(err)
	}
	window.Enter(r.rc.h, window.RecoveryUploaded)
	return r.release(sc)
}

// seal makes what the WAL owes readable and closes its open ranges.
func (r *recovery) seal(sc *host.Scope) error {
	if !r.w.OfObjects() { // before its turn to scan: a volume that hangs must not keep others back
		// The WAL may have been reassigned since the last attempt, and a detach would take it from its next recoverer.
		//guard:refuse current
		if !r.current() {
			return fmt.Errorf("%w: WAL %s has a different holder or generation", stream.ErrFenced, r.w.ID)
		}
		var err error
		if r.vol, err = r.rc.volumes.deadVolume(sc, r.w); err != nil {
			return err
		}
	}
	leave, err := r.rc.enter(sc, &r.w)
	if err != nil {
		return err
	}
	defer leave()
	rec, err := r.takeOver(sc)
	r.progress.rest()
	if err != nil {
		return err
	}
	found, err := r.rc.storage.recoverRanges(r.held, rec)
	if err != nil {
		return err
	}
	r.note(rec)
	// Before the seal: the next owners ask for the state of their ranges at once.
	r.rc.held.hold(r.held)
	window.Enter(r.rc.h, window.RecoveryScanned)
	return r.sealRanges(sc, found)
}

// takeOver goes from the fence word to the scan, in the order of rule 7.
func (r *recovery) takeOver(sc *host.Scope) (*wal.Recovery, error) {
	if r.w.OfObjects() {
		return r.takeOverObjects(sc)
	}
	rc, name := r.rc, walFile(r.w.ID)
	r.progress.watch()
	var err error
	if r.fence, err = wal.TakeFence(rc.h, r.vol, name+fenceSuffix, r.w.ID, r.w.Generation); err != nil {
		return nil, fmt.Errorf("acquire the fence of WAL %s: %w", r.w.ID, err)
	}
	r.progress.rest()
	rc.sup.InjectDelay(sc, "broker.recover.after-fence")
	window.Enter(rc.h, window.RecoveryFenced)
	if err := rc.member.Sync(sc); err != nil { // before the scan: a later commit trims what it would find
		return nil, fmt.Errorf("read current metadata: %w", err)
	}
	return r.scan(sc, name)
}

// lookAgain reads what metadata says of the WAL now.
func (r *recovery) lookAgain() error {
	mine := false
	r.rc.meta.Read(func(s *metadata.State) {
		if mine = r.holds(s); mine {
			r.w, _ = s.WAL(r.w.ID)
		}
	})
	//guard:refuse mine
	if !mine {
		return fmt.Errorf("%w: WAL %s has a different holder or generation", stream.ErrFenced, r.w.ID)
	}
	return nil
}

// serveFrom makes an engine over what a log has, to be served and uploaded from here.
func (r *recovery) serveFrom(log Log) {
	held := &heldWAL{id: r.w.ID, gen: r.w.Generation, log: log}
	held.catalog = r.rc.storage.newCatalog(held.id, held.gen)
	store := &uploadProgress{Store: r.rc.storage.traffic.streams, progress: r.progress}
	held.engine = stream.NewEngine(r.rc.h, r.streamConfig(held), r.detach.watch(log), store, held.catalog)
	r.held = held
}

// scan reads the ring and makes an engine over what it has.
func (r *recovery) scan(sc *host.Scope, name string) (*wal.Recovery, error) {
	rc := r.rc
	if err := r.lookAgain(); err != nil {
		return nil, err
	}
	reading, err := rc.memory(rc.h)
	if err != nil {
		return nil, err
	}
	cfg := wal.ReadConfig{Reading: reading, Slabs: rc.cfg.Slabs, Heads: batch.MarkerSize}
	rc.meta.Read(func(s *metadata.State) { cfg.Whole = s.Pinned(r.w.ID) })
	if r.fence != nil {
		cfg.Fence = r.fence.Check
	}
	r.progress.watch()
	durable, complete := evidenceOf(rc.h.Disk(), r.w, walhint.Read(r.vol, name+hintSuffix))
	log, rec, err := wal.OpenReadOnly(sc, rc.h, progressVolume{r.vol, r.progress}, name, cfg, wal.Expect{
		Cluster: rc.member.ClusterID, Volume: r.w.Volume, WAL: r.w.ID, Broker: r.w.Broker,
		Generation: r.w.Generation, Durable: durable, Complete: complete, Opened: rc.storage.openedAt(r.w.ID),
	})
	if err != nil {
		return nil, err
	}
	r.serveFrom(ringLog{log})
	return rec, nil
}

// streamConfig is that of the broker's own engine, with less memory: what is recovered is in the log and read by
// position.
func (r *recovery) streamConfig(held *heldWAL) stream.Config {
	rc := r.rc
	cfg := rc.storage.streamConfig(held)
	cfg.Fatal = func(err error) { // a fence ends only the recovery
		if _, cloned := errors.AsType[*objectstore.ConflictError](err); cloned {
			rc.sup.Fail(err)
		}
	}
	cfg.ConfirmStore = confirmProgress{cfg.ConfirmStore, r.progress}
	cfg.IndexCacheBytes, cfg.BlockCacheBytes = recoveredCache, recoveredCache
	if cfg.ColdBytes > 0 {
		cfg.ColdBytes = rc.recoveredCold()
		if _, objects := held.log.(*objectLog); objects {
			cfg.ObjectBytes = min(cfg.ObjectBytes, cfg.ColdBytes/2)
			cfg.MaxPendingBytes = r.cacheBytes // none of it is in the slabs
			cfg.LentSlabBytes = nil
			cfg.UseHeadroom = true // releasing the WAL frees as much, and a standalone broker cannot start before
			if r.atStartup {
				cfg.UploadConcurrency = cmp.Or(cfg.UploadConcurrency, startupUploads)
			}
		}
	}
	return cfg
}

// startupUploads is how many uploads a standalone broker begins with. It serves nobody until the last one is committed,
// so it has no reason to raise their number gradually.
const startupUploads = 16

// recoveredCold bounds what is read back at a time of one recovered WAL.
func (rc *recoverer) recoveredCold() int64 { return max(rc.cfg.Stream.ColdBytes/2, recoveredCache) }

// recoveredCache bounds what the engine of a recovered WAL keeps of objects: it reads checkpoints, once each.
const recoveredCache = 4 << 20

func (r *recovery) note(rec *wal.Recovery) {
	if r.atStartup { // it is this broker's own, of the last run
		r.rc.storage.noteRecovery(r.w, rec)
		return
	}
	log := r.rc.h.Log()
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
		r.rc.held.letGo(h)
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
