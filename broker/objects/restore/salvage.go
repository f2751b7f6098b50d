package restore

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"uuid"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
	"github.com/weirmq/weir/wal/stream"
	"github.com/weirmq/weir/wal/zonal"
)

const (
	// concurrentReads is how many whole objects are in memory at a time.
	concurrentReads = 4
	// The first headBytes of each WAL entry stay in memory. That covers a batch's header, and the whole of most
	// transaction markers and coordinator records.
	headBytes = 256
	// walCacheBytes of each WAL are cached for reading the entries that are longer than headBytes.
	walCacheBytes = 64 << 20
)

// salvage compares the keys in the bucket with the snapshot, and reads the objects and object WALs that the snapshot
// does not cover. It collects their content in r.found as pieces: runs of offsets of one stream and leader epoch.
func (r *run) salvage(sc *host.Scope) error {
	inv := newInventory(r.Bucket)
	brokers := map[int32]bool{}
	walKeys, uploads := map[uuid.UUID][]uint64{}, map[int64][]uint64{}
	r.listing = listing{uploads: uploads, wals: walKeys}
	for info, err := range r.List(sc, "", "") {
		if err != nil {
			return err
		}
		if id, sequence, ok := objectwal.ParseKey(info.Key); ok {
			walKeys[id] = append(walKeys[id], sequence)
			continue
		}
		if cluster, id, err := metadata.ParseKey(info.Key); err == nil && cluster == r.Cluster && !r.abandoned[id.Epoch] {
			uploads[id.Epoch] = append(uploads[id.Epoch], id.Seq)
			inv.unreferenced[id], brokers[id.Broker], r.ranEpoch = true, true, max(r.ranEpoch, id.Epoch)
		}
	}
	r.found.Brokers, r.found.Intact = slices.Sorted(maps.Keys(brokers)), inv.intact
	for _, id := range r.base.Objects() {
		if err := inv.checkBelow(sc, id, r.base.IsManifest(id), r.baseExtents); err != nil {
			return err
		}
	}
	r.found.Pieces = slices.Clip(inv.survivors) // taken now, to leave out survivors that the next loop finds
	if len(inv.missing) > 0 {
		r.warnf("%d objects of the snapshot are gone: retention or a topic deletion removed them later, or the store "+
			"lost them. Transactions with records in lost objects are partial", len(inv.missing))
	}
	if r.ofBackup { // any other object is left from the restore of another backup, and is not of this moment
		return nil
	}
	// Destroyed objects only await deletion. Checking them takes them and their descendants out of inv.unreferenced, so
	// that they are not mistaken for new uploads.
	for _, d := range r.base.Destroyed() {
		if !inv.unreferenced[d.ID] {
			continue
		}
		if err := inv.check(sc, d.ID, d.Manifest); err != nil {
			return err
		}
	}
	// What remains includes abandoned uploads, which may now be the only copy of their records.
	newer := slices.SortedFunc(maps.Keys(inv.unreferenced), metadata.ObjectID.Compare)
	if err := r.readObjects(sc, newer); err != nil {
		return err
	}
	if err := r.listSeparateWALs(sc, walKeys); err != nil {
		return err
	}
	if err := r.listZonalStores(sc, walKeys); err != nil {
		return err
	}
	if err := r.readWALs(sc, walKeys); err != nil {
		return err
	}
	r.reportUnknownStreams()
	return nil
}

// baseExtents returns every extent of the snapshot.
func (r *run) baseExtents() (extents []metadata.Extent) {
	for _, id := range r.base.StreamIDs() {
		extents, _ = r.base.AppendExtents(extents, id)
	}
	return extents
}

// readObjects adds the pieces in the given objects to r.found. It skips a missing or corrupt object with a warning.
func (r *run) readObjects(sc *host.Scope, ids []metadata.ObjectID) error {
	for batch := range slices.Chunk(ids, concurrentReads) {
		pieces, errs := make([][]metadata.Piece, len(batch)), make([]error, len(batch))
		g := host.NewGroup(r.Host, sc)
		for i, id := range batch {
			g.Go("restore.read", func(sc *host.Scope) error {
				pieces[i], errs[i] = bucket.Read(sc, r.Bucket, id.Key(r.Cluster),
					func(raw []byte) ([]metadata.Piece, error) { return piecesOf(r.Cluster, id, raw) })
				if bucket.Unusable(errs[i]) {
					return nil
				}
				return errs[i]
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
		for i := range batch {
			if errs[i] != nil {
				r.warnf("skipped an object: %v", errs[i])
			} else if len(pieces[i]) > 0 {
				r.found.Pieces = append(r.found.Pieces, pieces[i]...)
				r.Objects++
			}
		}
	}
	return nil
}

// piecesOf returns what a data object holds. A manifest adds nothing, because its children are in the listing.
func piecesOf(cluster uuid.UUID, id metadata.ObjectID, raw []byte) (pieces []metadata.Piece, err error) {
	if _, err := manifest.Decode(id, raw); err == nil {
		return nil, nil
	}
	runs, err := stream.DescribeObject(id.Key(cluster), raw)
	if errors.Is(err, stream.ErrVersion) {
		return nil, err
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", bucket.ErrCorrupt, err)
	}
	sum := manifest.Checksum(raw)
	for _, e := range runs {
		pieces = append(pieces, metadata.Piece{Stream: uint64(e.ID), Checkpoint: e.CheckpointBytes > 0,
			Compacted: e.Compacted,
			Start:     e.Start, End: e.End, LeaderEpoch: int32(e.Epoch), MaxTimestamp: e.MaxTimestamp,
			Object: id, Size: uint64(len(raw)), CRC: sum})
	}
	return pieces, nil
}

// readWALs fences and reads the object WALs that the snapshot knows. keys has the listed sequences, ascending.
func (r *run) readWALs(sc *host.Scope, keys map[uuid.UUID][]uint64) error {
	r.found.WALStarts = map[uuid.UUID]uint64{}
	r.oldest = map[uuid.UUID][]wal.Found{}
	for _, w := range r.base.WALs() {
		store := r.sources[w.Store.ID]
		if !inUse(w) || store == nil {
			continue
		}
		start := wal.Position(w.Trim)
		if len(keys[w.ID]) > 0 {
			start = max(start, objectwal.Position(keys[w.ID][0]))
		}
		cfg := objectwal.ReadConfig{Store: store, Heads: headBytes, Keep: walCacheBytes, AwaitListing: true}
		log, rec, err := objectwal.Fence(sc, r.Host, cfg, objectwal.Expect{
			WAL: w.ID, Trim: start, Broker: w.Broker, BrokerEpoch: r.found.Epoch, Generation: w.Generation + 1,
			Zonal: &zonal.List{Stores: r.zonal[w.ID], Abandon: r.abandonsZonal(w.ID)},
		})
		if err != nil {
			return err
		}
		r.wals = append(r.wals, log)
		// Only entries after the last gap are used. A gap usually comes from a trim that deleted later objects before earlier
		// ones.
		for _, d := range rec.Damage { // as a rule, trimmed objects whose predecessors were not deleted yet
			start, r.damaged = max(start, d.To), true
		}
		if rec.End < wal.Position(w.Durable) { // its newest objects are lost, or a trim has left none to prove otherwise
			r.damaged = true
		}
		// A zonal store may have kept trimmed objects, and the walk may then have ended at the trimmed key after them.
		afterEnd := func(sequence uint64) bool { return objectwal.Position(sequence) > rec.End }
		if len(r.zonal[w.ID]) > 0 && slices.ContainsFunc(keys[w.ID], afterEnd) {
			r.warnf("WAL %s has objects after its first gap, which are not restored. A crash leaves such objects without "+
				"having acknowledged them, but the restore cannot prove that", w.ID)
		}
		r.found.WALStarts[w.ID] = uint64(start)
		// A fragment is a part of an oversized entry, and has no offsets of its own.
		entries := slices.DeleteFunc(rec.Entries, func(e wal.Found) bool {
			return e.Frame < start || e.Kind == wal.KindFragment
		})
		r.oldest[w.ID] = oldestEntries(entries)
		r.notePending(log, entries)
		r.found.Pieces = append(r.found.Pieces, walPieces(w.ID, entries)...)
	}
	return nil
}

// walPieces turns the entries of a WAL into pieces, one for each run of consecutive offsets in a stream and leader
// epoch.
func walPieces(id uuid.UUID, entries []wal.Found) (pieces []metadata.Piece) {
	latest := map[wal.StreamID]int{} // by stream, the index of its last piece
	for _, e := range entries {
		i, seen := latest[e.Stream]
		if !seen || pieces[i].LeaderEpoch != int32(e.Epoch) || pieces[i].End != e.Base {
			i, latest[e.Stream] = len(pieces), len(pieces)
			pieces = append(pieces, metadata.Piece{
				Stream: uint64(e.Stream), WAL: id, Start: e.Base, LeaderEpoch: int32(e.Epoch),
			})
		}
		pieces[i].End = e.Base + int64(e.Count)
	}
	return pieces
}

// reportUnknownStreams warns of partitions that cannot be restored because only lost metadata had their names. It also
// raises r.found.Progress.Streams to the highest stream id found, so that the rebuilt cluster reuses none.
func (r *run) reportUnknownStreams() {
	for _, p := range r.found.Pieces {
		r.found.Progress.Streams = max(r.found.Progress.Streams, p.Stream)
	}
	if known := r.base.Progress().Streams; r.found.Progress.Streams > known {
		r.Warnings = append(r.Warnings, fmt.Sprintf("%d partitions were created after the snapshot and are not restored; "+
			"the server will delete their records", r.found.Progress.Streams-known))
	}
}
