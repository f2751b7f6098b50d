package storage

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
	"github.com/weirmq/weir/wal/stream"
	"github.com/weirmq/weir/wal/walhint"
)

// Open makes the broker's own WAL ready for appends. It recovers the newest of the Resumable WALs, or creates one. The
// starting task calls it once, after the broker has registered and before any partition opens. The order is
//
//	write the fence word → read metadata → scan → sync → MarkHole, SealRecovered
//
// The fence word is the holder's generation, which is stored on the volume and reread by the writer after each sync. It
// comes first, so that an earlier writer that is merely paused cannot acknowledge a record that the scan has missed
// (rule 7). The sync comes before the results are used, so that no client sees a record that exists only in the page
// cache (rule 18).
func (own *Storage) Open(sc *host.Scope, held []metadata.WAL, streams Streams) error {
	own.streams = streams
	own.manifests = manifest.NewReader(own.h, own.traffic.streams, own.member.ClusterID,
		max(own.cfg.Stream.IndexCacheBytes/2, 1<<20))
	held, err := own.deployment.acquire(sc, held)
	if err != nil {
		return err
	}
	if len(held) == 0 {
		fresh, err := own.createWAL(sc)
		if err != nil {
			return err
		}
		held = append(held, fresh)
	}
	chosen := newest(held)
	if err := own.volumes.releaseSpares(sc, held, chosen.ID); err != nil {
		return err
	}
	own.volumes.reconcileReleased() // before a new WAL is formatted, which may need the space
	rec, err := own.openOwn(sc, chosen)
	if err != nil {
		return err
	}
	if !own.cfg.ObjectWAL { // an object WAL is always new, and has nothing of earlier runs
		own.noteRecovery(chosen, rec)
	}
	w := &heldWAL{id: own.WALID, gen: own.walGen, log: own.Log}
	if err := own.recoverStreams(sc, w, rec); err != nil {
		return err
	}
	if err := own.deployment.assignOwners(sc); err != nil {
		return err
	}
	own.Engine.Start(own.sup.Root)
	own.quarantine = own.newQuarantine(w)
	own.held.hold(w)
	own.up.Store(true)            // before any partition opens: other brokers may need its pending records to open theirs
	own.quarantine.acceptLosses() // the partitions that open next start after the accepted gaps
	// Entries after a hole (unreadable offsets) cannot be uploaded, and may keep the whole WAL from being trimmed. The
	// partitions that open next need space there, so the quarantine, which copies those entries out of the WAL, starts
	// first.
	own.sup.Go("broker.quarantine", own.quarantineLoop)
	own.deployment.startRecoveries()
	return nil
}

// walFile returns the name of a WAL's ring (its circular file) on its volume.
func walFile(id uuid.UUID) string { return "ring-" + id.String() }

// releaseUnfit releases the WALs that were never opened and whose size or kind differs from what this start asks for,
// as after a start that found no disk space for its WAL. Nothing was ever written to them. It returns the WALs that
// this run may resume.
func (own *Storage) releaseUnfit(sc *host.Scope, held []metadata.WAL) ([]metadata.WAL, error) {
	var fit []metadata.WAL
	for _, w := range held {
		if w.State != metadatapb.WalState_WAL_STATE_FRESH || w.Capacity == uint64(own.cfg.WALCapacity) && !own.cfg.ObjectWAL {
			fit = append(fit, w)
			continue
		}
		if err := own.volumes.releaseFresh(sc, w); err != nil {
			return nil, err
		}
		own.volumes.sweepReleased(sc, &w) // at once, because the new WAL may need its space
	}
	if own.cfg.ObjectWAL { // each run begins its own; earlier WALs are recovered
		return nil, nil
	}
	return fit, nil
}

// createWAL records a new WAL as fresh; openRing formats its file.
func (own *Storage) createWAL(sc *host.Scope) (metadata.WAL, error) {
	cmd := &metadatapb.CreateWal{Broker: own.member.NodeID, Epoch: own.member.Epoch, Wal: own.member.NewID()}
	if own.cfg.ObjectWAL {
		cmd.Kind, cmd.Capacity = metadatapb.WalKind_WAL_KIND_OBJECT, objectwal.Capacity
		own.cfg.WALStores.Describe(cmd)
	} else {
		cmd.Volume, cmd.Capacity = own.member.NewID(), uint64(own.cfg.WALCapacity)
	}
	if _, err := own.member.Apply(sc, "create a WAL", cmd); err != nil {
		return metadata.WAL{}, err
	}
	var w metadata.WAL
	own.meta.Read(func(s *metadata.State) { w, _ = s.WAL(uuid.UUID(cmd.Wal)) })
	return w, nil
}

// openOwn opens the WAL that this run writes, and returns the entries that earlier runs left in it.
func (own *Storage) openOwn(sc *host.Scope, w metadata.WAL) (*wal.Recovery, error) {
	own.WALID, own.walGen = w.ID, w.Generation
	if w.OfObjects() {
		return own.beginObjects(sc, w)
	}
	vol, err := own.volumes.ownVolume(sc, w)
	if err != nil {
		return nil, err
	}
	own.scanned.Store(int64(own.h.Now().Add(scanStallMax + time.Duration(w.Capacity/scanRate)*time.Second)))
	return own.openRing(sc, vol, w)
}

// setLog installs the broker's own WAL and publishes it to the heartbeats, which already run while the broker starts.
func (own *Storage) setLog(log Log) {
	own.Log = log
	own.vital.Store(&heldWAL{log: log})
}

// openRing writes the volume's fence word, formats the WAL if it is fresh, and scans it (rules 7, 10, 18).
func (own *Storage) openRing(sc *host.Scope, vol host.Volume, w metadata.WAL) (*wal.Recovery, error) {
	var err error
	if own.fence, err = wal.TakeFence(own.h, vol, walFile(w.ID)+fenceSuffix, own.WALID, w.Generation); err != nil {
		return nil, fmt.Errorf("acquire the fence of WAL %s: %w", w.ID, err)
	}
	cfg := wal.Config{Capacity: int64(w.Capacity), Slabs: own.cfg.Slabs, Fence: own.fence.Check,
		Dead: own.walDied, Heads: batch.MarkerSize, Lease: own.beforeAcknowledging(),
		Index: own.member.Failover(), Committed: startReporter(own), Commit: own.cfg.WALCommit}
	if w.State == metadatapb.WalState_WAL_STATE_FRESH {
		id := wal.Identity{Cluster: own.member.ClusterID, Volume: w.Volume, WAL: own.WALID,
			Broker: own.member.NodeID, BrokerEpoch: own.member.Epoch, Generation: w.Generation}
		if err := wal.Format(sc, own.h, vol, walFile(w.ID), cfg, id); err != nil {
			return nil, err
		}
		if err := own.announceWAL(sc, w); err != nil {
			return nil, err
		}
	}
	durable, complete := evidenceOf(own.h.Disk(), w, walhint.Read(vol, walFile(w.ID)+hintSuffix))
	own.hints = own.newHintWriter(vol, walFile(w.ID)+hintSuffix)
	cfg.Hint = own.hints.Record
	log, rec, err := wal.Open(own.sup.Root, own.h, vol, walFile(w.ID), cfg, wal.Expect{
		Cluster: own.member.ClusterID, Volume: w.Volume, WAL: own.WALID, Broker: own.member.NodeID,
		BrokerEpoch: own.member.Epoch, Generation: w.Generation, Opened: own.openedAt(w.ID),
		Durable: durable, Complete: complete,
	})
	if err != nil {
		return nil, own.explainWAL(w, err)
	}
	_ = own.hints.Record(log.Durable()) // the first call only creates the file
	own.setLog(ringLog{log})
	return rec, nil
}

// announceWAL records in metadata that a WAL exists and is empty. It must precede the first append, so that a recovery
// can tell a WAL that was never used from one whose volume has been wiped or replaced (rule 10).
func (own *Storage) announceWAL(sc *host.Scope, w metadata.WAL) error {
	open := &metadatapb.OpenWal{Broker: own.member.NodeID, Epoch: own.member.Epoch, Wal: w.ID[:]}
	_, err := own.member.Apply(sc, "open the WAL", open)
	return err
}

// openedAt returns the highest generation that is known to have written a WAL, or 0 if there is none. A volume that
// carries a lower generation is an outdated copy, and is rejected (rule 10).
//
// A standalone broker opens its WAL before any range, so every range is proof. In a cluster, a range can be opened on a
// WAL before its holder has opened the file, so only a range with a commit is proof.
func (own *Storage) openedAt(id uuid.UUID) (generation int64) {
	own.meta.Read(func(s *metadata.State) {
		for _, r := range metadata.RangesOn(s, id) {
			written := !own.member.Failover() || r.Committed > r.Start || !r.Checkpoint.IsZero()
			if written && r.Folded == 0 {
				generation = max(generation, r.Generation)
			}
		}
	})
	return generation
}

// explainWAL extends the error of a WAL that was rejected with the command by which an operator can abandon it.
func (own *Storage) explainWAL(w metadata.WAL, err error) error {
	for _, kind := range []error{wal.ErrMissing, wal.ErrBlank, wal.ErrForeign, wal.ErrGeneration, wal.ErrSuperblock} {
		if errors.Is(err, kind) {
			return fmt.Errorf("%w; metadata lists WAL %s as open. Check that its volume is mounted, and that "+
				"--data and --volumes are as in the last run. Only if the volume is lost for good, abandon the WAL: "+
				"weir recover --abandon-wal %s%s (records that were only in this WAL stay offline)", err, w.ID, w.ID,
				own.deployment.dataFlag())
		}
	}
	return err
}

// recoverStreams makes what the scan found readable, records holes, and seals the ranges that were open.
func (own *Storage) recoverStreams(sc *host.Scope, w *heldWAL, rec *wal.Recovery) error {
	own.catalog = own.newCatalog(own.WALID, own.walGen)
	if objects, ok := own.Log.(*objectLog); ok {
		own.catalog.carried = objects.Carried
	}
	own.Engine = stream.NewEngine(own.h, own.streamConfig(w), own.Log, own.traffic.streams, own.catalog)
	w.engine, w.catalog = own.Engine, own.catalog
	own.cfg.Slabs.Pressure = func() { own.Engine.Relieve(own.cfg.Slabs) }
	found, err := own.recoverRanges(w, rec)
	if err != nil {
		return err
	}
	// Publish the engine to the heartbeats only now. They read its statistics, and would block for as long as Recover
	// indexes the entries, of which there may be a million.
	own.vital.Store(w)
	return own.sealRecovered(sc, found)
}

// streamConfig returns the configuration of the stream engine for w, which is the broker's own WAL or one that it
// recovers.
func (own *Storage) streamConfig(w *heldWAL) stream.Config {
	cfg := own.cfg.Stream
	if _, objects := w.log.(*objectLog); objects && cfg.ColdBytes > 0 { // what an upload reads back must fit in memory
		cfg.ObjectBytes = min(cfg.ObjectBytes, cfg.ColdBytes/2)
		cfg.MaxPendingBytes = own.maxPendingBytes()
		cfg.UploadBytes = min(cfg.UploadBytes, cfg.ObjectBytes, cfg.MaxPendingBytes/4)
	}
	cfg.SlabPoolBytes = int64(own.cfg.Slabs.Slabs()) * int64(own.cfg.Slabs.SlabBytes())
	cfg.LentSlabBytes = own.counters.ClientMemoryBorrowed.Load
	cfg.NewShadow, cfg.Fatal = own.streams.NewShadow, own.sup.Fail
	cfg.SparseCheckpoints = true
	cfg.AdmitSplit = own.admitSplit
	cfg.Uploaded = own.observer.uploaded
	cfg.ConfirmStore = own.traffic.data // the limit on uploads bounds these reads too
	own.deployment.readPeers(&cfg, w)
	cfg.Writer = own.writerID()
	return cfg
}

// sealRecovered closes the open ranges of the WAL at their recovered ends and opens the next ones here.
func (own *Storage) sealRecovered(sc *host.Scope, found recoveredRanges) error {
	for _, f := range found.holed {
		probe.Hit(probe.BrokerBootHole)
		if err := own.markHole(sc, *f.Hole); err != nil {
			return err
		}
		own.PartitionLog().Error("offset range is offline", "stream", uint64(f.ID), "epoch", int32(f.Epoch), "reason",
			f.Hole.Error())
	}
	to := own.member.NodeID
	for some := range slices.Chunk(found.open, own.sup.AtMost(sealBatch, "broker.boot.seal")) {
		own.sup.InjectDelay(sc, "broker.boot.between")
		cmd := &metadatapb.SealRecovered{Wal: own.WALID[:], Generation: own.walGen}
		for _, f := range some {
			entry := found.entryOf(f)
			entry.To = &to
			cmd.Entries = append(cmd.Entries, entry)
		}
		if _, err := own.member.Apply(sc, "seal the recovered ranges", cmd); err != nil {
			return err
		}
	}
	return nil
}

// markHole records a hole in metadata. It retries while the controllers are unreachable, but not after a rejection.
func (own *Storage) markHole(sc *host.Scope, hole stream.HoleError) (err error) {
	unanswered := own.member.Retry(sc, "record lost offsets", func() error {
		if err = own.catalog.MarkHole(sc, hole); errors.Is(err, session.ErrRefused) || errors.Is(err, stream.ErrFenced) {
			return nil
		}
		return err
	})
	if unanswered != nil {
		return unanswered
	}
	return err
}

// writerID returns the identity of this broker epoch, which every object that it writes carries.
func (own *Storage) writerID() stream.WriterID {
	return WriterID(own.member.ClusterID, own.member.NodeID, own.member.Epoch)
}

// newest returns the WAL that the broker resumes: the one that was opened last, on which metadata opens new ranges. A
// broker has several if it was fenced, started a new WAL, and then got back an older one that had not been recovered
// yet.
func newest(held []metadata.WAL) metadata.WAL {
	best := held[0]
	for _, w := range held[1:] {
		if w.Opened > best.Opened {
			best = w
		}
	}
	return best
}
