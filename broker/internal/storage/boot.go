package storage

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/store/manifest"
	"github.com/weirmq/weir/internal/store/walhint"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/stream"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// Open recovers the newest of the Resumable WALs, or creates one, in the order of PROTOCOL §3 "restart":
//
//	fence word → read metadata → scan → sync → MarkHole, SealRecovered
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
	rec, err := own.openOwn(sc, chosen)
	if err != nil {
		return err
	}
	if !own.cfg.ObjectWAL { // which has nothing of earlier runs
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
	own.up.Store(true)            // before any partition opens: others may open from what this WAL owes
	own.quarantine.acceptLosses() // partitions open behind the gaps next
	// What holes left in the WAL may pin all of it, and the partitions that are opened next need room there.
	own.sup.Go("broker.quarantine", own.quarantineLoop)
	own.deployment.startRecoveries()
	return nil
}

// walFile is where the ring of a WAL lies on its volume.
func walFile(id metadata.UUID) string { return "ring-" + id.String() }

// releaseUnfit lets go of WALs that were never opened and are not as large as this start asks for: an earlier one found
// no room for its own. Nothing was ever written to them.
func (own *Storage) releaseUnfit(sc *host.Scope, held []metadata.WAL) ([]metadata.WAL, error) {
	var fit []metadata.WAL
	for _, w := range held {
		if w.State != metadatapb.WalState_WAL_STATE_FRESH || w.Capacity == uint64(own.cfg.WALCapacity) && !own.cfg.ObjectWAL {
			fit = append(fit, w)
			continue
		}
		if _, err := own.volumes.removeWAL(sc, w); err != nil { // as its holder still (rule 9)
			return nil, fmt.Errorf("remove a WAL that was never opened: %w", err)
		}
		if err := own.volumes.releaseFresh(sc, w); err != nil {
			return nil, err
		}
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
		own.cfg.WALStores.Describe(cmd, own.level())
	} else {
		cmd.Volume, cmd.Capacity = own.member.NewID(), uint64(own.cfg.WALCapacity)
	}
	if _, err := own.member.Apply(sc, "create a WAL", cmd); err != nil {
		return metadata.WAL{}, err
	}
	var w metadata.WAL
	own.meta.Read(func(s *metadata.State) { w, _ = s.WAL(metadata.UUID(cmd.Wal)) })
	return w, nil
}

// openOwn opens the WAL that this run writes, and returns what it has of earlier ones.
func (own *Storage) openOwn(sc *host.Scope, w metadata.WAL) (*wal.Recovery, error) {
	own.WALID, own.walGen = wal.UUID(w.ID), w.Generation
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

// setLog makes the own WAL known to those who look after the broker while it starts.
func (own *Storage) setLog(log Log) {
	own.Log = log
	own.vital.Store(&heldWAL{log: log})
}

// openRing takes the volume's fence, formats a fresh WAL, and scans (rules 7, 10, 18).
func (own *Storage) openRing(sc *host.Scope, vol host.Volume, w metadata.WAL) (*wal.Recovery, error) {
	var err error
	if own.fence, err = wal.TakeFence(own.h, vol, walFile(w.ID)+fenceSuffix, own.WALID, w.Generation); err != nil {
		return nil, fmt.Errorf("acquire the fence of WAL %s: %w", w.ID, err)
	}
	cfg := wal.Config{Capacity: int64(w.Capacity), Slabs: own.cfg.Slabs, Fence: own.fence.Check,
		Dead: own.walDied, Heads: batch.MarkerSize, Lease: own.member.LeaseCheck(),
		Index: own.member.Failover(), Committed: startReporter(own), Commit: own.cfg.WALCommit}
	if w.State == metadatapb.WalState_WAL_STATE_FRESH {
		id := wal.Identity{Cluster: wal.UUID(own.member.ClusterID), Volume: wal.UUID(w.Volume), WAL: own.WALID,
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
		Cluster: wal.UUID(own.member.ClusterID), Volume: wal.UUID(w.Volume), WAL: own.WALID, Broker: own.member.NodeID,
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

// announceWAL has metadata know that a WAL is there and empty, before anything is written to it (rule 10).
func (own *Storage) announceWAL(sc *host.Scope, w metadata.WAL) error {
	open := &metadatapb.OpenWal{Broker: own.member.NodeID, Epoch: own.member.Epoch, Wal: w.ID[:]}
	_, err := own.member.Apply(sc, "open the WAL", open)
	return err
}

// openedAt is the highest generation that is known to have written a WAL, 0 if none is: its volume carries that
// generation, or it is a copy from before (rule 10). Alone, who opens a range has opened the WAL before; in a cluster
// others may have ranges opened on it sooner, so that only what was committed of one shows that it was written.
func (own *Storage) openedAt(id metadata.UUID) (generation int64) {
	own.meta.Read(func(s *metadata.State) {
		for _, streamID := range s.StreamsOn(id) {
			st, _ := s.Stream(streamID)
			for _, r := range st.Ranges {
				written := !own.member.Failover() || r.Committed > r.Start || !r.Checkpoint.IsZero()
				if r.WAL == id && written && r.Folded == 0 {
					generation = max(generation, r.Generation)
				}
			}
		}
	})
	return generation
}

// explainWAL adds to a refused WAL the command that gives it up.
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
	var ranges []stream.RangeInfo
	own.meta.Read(func(s *metadata.State) { ranges = rangesOn(s, metadata.UUID(own.WALID)) })
	found, err := own.Engine.Recover(rec, ranges)
	if err != nil {
		return err
	}
	// Only now: heartbeats ask the engine, which answers nobody while it takes over what may be a million entries.
	own.vital.Store(w)
	own.warnUnverified(w.id, rec, ranges, found)
	return own.sealRecovered(sc, ranges, found)
}

// streamConfig is what the engine of each WAL that this broker holds is told.
func (own *Storage) streamConfig(w *heldWAL) stream.Config {
	cfg := own.cfg.Stream
	if _, objects := w.log.(*objectLog); objects && cfg.ColdBytes > 0 { // what an upload reads back must fit what is kept
		cfg.ObjectBytes = min(cfg.ObjectBytes, cfg.ColdBytes/2)
		cfg.MaxPendingBytes = own.maxPendingBytes()
		cfg.UploadBytes = min(cfg.UploadBytes, cfg.ObjectBytes, cfg.MaxPendingBytes/4)
	}
	cfg.SlabPoolBytes = int64(own.cfg.Slabs.Slabs()) * int64(own.cfg.Slabs.SlabBytes())
	cfg.LentSlabBytes = own.counters.ClientMemoryBorrowed.Load
	cfg.NewShadow, cfg.Fatal = own.streams.NewShadow, own.sup.Fail
	cfg.SparseCheckpoints, cfg.AdmitSplit = own.sparseCheckpoints, own.admitSplit
	cfg.Uploaded = own.observer.uploaded
	own.deployment.readPeers(&cfg, w)
	cfg.Writer = own.writerID()
	return cfg
}

// rangesOn lists what metadata knows of the ranges whose records may lie in a WAL. Those of its current generation are
// not among them: they wait for its holder to open them, and may have been given to it while it was starting.
func rangesOn(s *metadata.State, id metadata.UUID) []stream.RangeInfo {
	var out []stream.RangeInfo
	w, _ := s.WAL(id)
	for _, streamID := range s.StreamsOn(id) {
		st, _ := s.Stream(streamID)
		for _, r := range st.Ranges {
			if r.WAL == id && r.Generation < w.Generation && r.Folded == 0 {
				out = append(out, stream.RangeInfo{
					ID: stream.ID(streamID), Epoch: stream.Epoch(r.LeaderEpoch), Start: r.Start, End: r.End,
					Committed: r.Committed, LogStart: st.LogStart, Checkpointed: !r.Checkpoint.IsZero(),
					Hole: knownHole(&st, &r),
				})
			}
		}
	}
	return out
}

// knownHole is the lowest hole of r that what its WAL owes may reach, nil if there is none. A block that could not be
// read when it was marked may be readable now, but metadata takes no commit across it.
func knownHole(st *metadata.Stream, r *metadata.Range) *stream.HoleError {
	for i := range st.Holes { // by offset
		h := &st.Holes[i]
		from, to := max(h.From, st.LogStart), h.To
		if r.End != metadata.Open && (to == metadata.Open || to > r.End) {
			to = r.End
		}
		if h.LeaderEpoch == r.LeaderEpoch && h.WAL == r.WAL && h.From >= r.Committed && (to == metadata.Open || from < to) {
			return &stream.HoleError{ID: stream.ID(st.ID), Epoch: stream.Epoch(h.LeaderEpoch), From: from, To: to, Why: h.Why}
		}
	}
	return nil
}

// sealBatch bounds the entries of one SealRecovered command.
const sealBatch = 1000

// sealRecovered closes the open ranges of the WAL at their recovered ends and opens the next ones here.
func (own *Storage) sealRecovered(sc *host.Scope, ranges []stream.RangeInfo, found []stream.Recovered) error {
	open := openRanges(ranges)
	var entries []*metadatapb.SealEntry
	for i := range found {
		f := &found[i]
		if f.Hole != nil {
			probe.Hit(probe.BrokerBootHole)
			if err := own.markHole(sc, *f.Hole); err != nil {
				return err
			}
			own.PartitionLog().Error("offset range is offline", "stream", uint64(f.ID), "epoch", int32(f.Epoch), "reason",
				f.Hole.Error())
			continue
		}
		if epoch, ok := open[f.ID]; ok && epoch == f.Epoch {
			own.sup.InjectDelay(sc, "broker.boot.between")
			to := own.member.NodeID
			entries = append(entries, &metadatapb.SealEntry{
				Stream: uint64(f.ID), LeaderEpoch: int32(f.Epoch), End: f.End, To: &to,
			})
		}
	}
	for len(entries) > 0 {
		n := min(len(entries), own.sup.AtMost(sealBatch, "broker.boot.seal"))
		cmd := &metadatapb.SealRecovered{Wal: own.WALID[:], Generation: own.walGen, Entries: entries[:n]}
		if _, err := own.member.Apply(sc, "seal the recovered ranges", cmd); err != nil {
			return err
		}
		entries = entries[n:]
	}
	return nil
}

// markHole records a hole, however long that takes, unless it is refused.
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

// reopenRanges opens a range for every partition that a clean stop left without owner.
func (own *Storage) reopenRanges(sc *host.Scope) error {
	var cmds []*metadatapb.OpenRange
	own.meta.Read(func(s *metadata.State) {
		for _, v := range s.Unowned() {
			cmds = append(cmds, &metadatapb.OpenRange{Stream: v.Stream, AfterEpoch: v.LeaderEpoch, To: own.member.NodeID})
		}
	})
	return own.sup.Each(sc, len(cmds), func(sc *host.Scope, i int) error {
		_, err := own.member.Apply(sc, "reopen a partition", cmds[i])
		return err
	})
}

// writerID stamps every object with who wrote it.
func (own *Storage) writerID() stream.WriterID {
	return WriterID(own.member.ClusterID, own.member.NodeID, own.member.Epoch)
}

// newest is the one of a broker's WALs that it goes on with, which is the one that metadata opens ranges on. There are
// others if it was fenced, began anew, and then came back to what nobody had recovered yet.
func newest(held []metadata.WAL) metadata.WAL {
	best := held[0]
	for _, w := range held[1:] {
		if w.Opened > best.Opened {
			best = w
		}
	}
	return best
}
