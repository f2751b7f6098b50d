package metadata

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"uuid"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// This file builds the metadata of a restored cluster from a snapshot and the pieces (runs of offsets) found in the
// bucket. A stream is a chain of ranges, one for each leader epoch. A range maps its offsets to objects by references
// up to its committed end; a hole marks offsets that cannot be read, and once accepted it is a gap that readers skip. A
// checkpoint is the partition's producer and transaction state at an offset.

// How far Rebuild skips past the highest known value, because the lost cluster may have issued more.
const (
	skippedOffsets      = 1 << 40
	skippedLeaderEpochs = 1 << 16
	skippedGenerations  = 1 << 16
	skippedStreams      = 1 << 24
	skippedProducerIDs  = 1 << 32
	// A surviving controller has the same cluster id, so its log must never pass for a continuation of the new one.
	skippedIndexes = 1 << 40
	skippedTerms   = 1 << 20
)

// RestoreOperator is the Operator of the holes that Rebuild records.
const RestoreOperator = "weir restore"

// Salvage is what a restore found in the bucket besides a snapshot.
type Salvage struct {
	Epoch    int64     // a broker epoch above every one that the lost cluster issued
	Nonce    uuid.UUID // of that epoch's claim; random
	Disk     uuid.UUID // of the restored node
	Progress Progress  // the newest that the lost cluster reported
	Brokers  []int32   // every broker id that appears in an object key

	// Pieces are the runs of records and the checkpoints that the snapshot does not refer to, or refers to only through a
	// manifest that is not intact.
	Pieces []Piece
	// WALStarts has the position of the first remaining object of each object WAL.
	WALStarts map[uuid.UUID]uint64
	// AbandonedWALStore is the id of a WAL store that the cluster no longer uses, or zero.
	AbandonedWALStore uuid.UUID
	// Detached says that the original cluster goes on, so that all its separate WAL stores count as abandoned.
	Detached bool
	// ZonalFenced lists the WALs that the restore has fenced in their zonal stores, with enough of those to prove the end.
	ZonalFenced []uuid.UUID
	// Intact reports whether an object of the snapshot and everything below it is still there.
	Intact func(ObjectID) bool
	// Ends has, by stream, the final end offset. It lists only streams that are known to have had no later owner than the
	// one in the snapshot.
	Ends map[uint64]int64
	// Whole says that the snapshot and Pieces hold every record that was acknowledged, so no offset is skipped.
	Whole bool
	// Appended is what the restore itself has written: at most one piece for each stream, which begins the next leader
	// epoch at the offset where the stream would continue without it.
	Appended []Piece
	// Cuts has, by stream, the offset from which the restore has left records out of Pieces; see Hole.RestoreCut.
	Cuts map[uint64]int64
}

// Piece is a run of one stream and leader epoch in an object or, if Object is zero, in an object WAL.
type Piece struct {
	Coverage
	Stream     uint64
	Checkpoint bool // the object holds the stream's state at End
	WAL        uuid.UUID
	Payload    uint64 // the object's Root.Payload, if a manifest recorded it; Bytes is then set too
	Compacted  bool   // written by a compaction that the snapshot does not know
}

// Rebuild returns the state with which a cluster continues after losing everything but its bucket; s is its newest
// snapshot and stays unchanged. No broker is live and every range is closed. Offsets that may have been used but are
// not in the bucket become accepted holes.
func (s *State) Rebuild(found Salvage) (*State, error) {
	b := rebuild{State: s.Clone(), found: found, pending: map[*rng]int64{}}
	b.index, b.term = b.index+skippedIndexes, b.term+skippedTerms
	b.nextStream = max(b.nextStream, found.Progress.Streams+1) + skippedStreams
	b.nextProducer = max(b.nextProducer, found.Progress.ProducerIDs) + skippedProducerIDs
	clear(b.moves)
	b.retireBrokers()
	b.entities.restoreSettings(b.index)
	b.entities.dropBackupHolds(b.index)
	pieces := map[uint64][]Piece{}
	for _, p := range slices.SortedStableFunc(slices.Values(found.Pieces), comparePieces) {
		pieces[p.Stream] = append(pieces[p.Stream], p)
	}
	for _, id := range b.sortedStreams() {
		b.rebuildStream(b.streams.get(id), pieces[id])
	}
	for _, p := range found.Appended {
		st := b.streams.get(p.Stream)
		b.attach(st, p)
		st.last().end = p.End
	}
	b.countReferences()
	return Restore(b.Snapshot()) // derives the remaining fields and checks every invariant
}

// RestoredProducerIDs returns the boundary between the producer ids issued before the last restore, which are below it,
// and the later ones. It is 0 in a cluster that was never restored.
func (s *State) RestoredProducerIDs() int64 {
	return s.nextProducer / skippedProducerIDs * skippedProducerIDs
}

// RestoredAfterCrash reports whether the partition's leader epoch is as high as a restore after a crash leaves it.
func (p Partition) RestoredAfterCrash() bool { return p.LeaderEpoch >= skippedLeaderEpochs }

// RestoredSince reports whether such a restore came after one of the partition's leader epochs.
func (p Partition) RestoredSince(leaderEpoch int32) bool {
	return leaderEpoch/skippedLeaderEpochs < p.LeaderEpoch/skippedLeaderEpochs
}

// comparePieces sorts by leader epoch, then objects before WALs, then by offset.
func comparePieces(a, b Piece) int {
	return cmp.Or(cmp.Compare(a.LeaderEpoch, b.LeaderEpoch), a.WAL.Compare(b.WAL), cmp.Compare(a.Start, b.Start),
		cmp.Compare(b.End, a.End))
}

// rebuild is one call of Rebuild. It changes a clone of the snapshot, whose invariants hold again only at the end.
type rebuild struct {
	*State
	found   Salvage
	pending map[*rng]int64 // ranges that an object WAL continues, and to which offset
}

// retireBrokers fences every epoch up to the restore's and releases every WAL. Volumes count as deleted, so that the
// new cluster never touches them.
func (b *rebuild) retireBrokers() {
	nonce := b.found.Nonce
	ids := append(slices.Sorted(maps.Keys(b.brokers)), b.found.Brokers...)
	for _, id := range ids {
		b.brokers[id] = &broker{id: id, epoch: b.found.Epoch, nonce: nonce, disk: b.found.Disk, deregistered: true}
	}
	b.nextBrokerEpoch = b.found.Epoch + 1
	if len(ids) > 0 { // new ranges name this WAL, which never existed
		b.wals[nonce] = &wal{id: nonce, broker: ids[0], disk: b.found.Disk, volume: nonce, generation: 1}
	}
	abandoned := func(s WALStore) bool {
		return s.Separate() && (b.found.Detached || s.ID == b.found.AbandonedWALStore)
	}
	if abandoned(b.walStore) {
		b.walStore = WALStore{}
	}
	for _, w := range b.sortedWals() {
		w.lost = w.lost || abandoned(w.store) && w.opened > 0
		b.retireZonalList(w)
		w.release()
		if _, fenced := b.found.WALStarts[w.id]; fenced {
			// The WAL's tombstone is the restore's, or that of any recoverer that the lost cluster assigned after the
			// snapshot. fsck would take a tombstone of a later generation for proof that this metadata is stale.
			w.generation += skippedGenerations
		}
		w.deleted = w.kind == metadatapb.WalKind_WAL_KIND_VOLUME
	}
}

// rebuildStream attaches a stream's sorted pieces, closes its last range and records holes for what is missing.
func (b *rebuild) rebuildStream(st *stream, pieces []Piece) {
	// complete says that the stream's end is known: no offset from finalEnd on was acknowledged.
	finalEnd, complete := b.found.Ends[st.id]
	whole := b.found.Whole
	for _, h := range st.holes {
		if !h.accepted { // its WAL is gone, so no operator could decide otherwise
			h.accepted, h.operator = true, RestoreOperator
		}
		if h.to == Open { // a loss of unknown length, so the stream's end is unknown too
			h.to, complete, whole = h.from+1, false, false
		}
	}
	lostCheckpoint := b.dropMissing(st)
	highest := max(finalEnd, st.logStart)
	pieces = st.withoutAbandonedEntries(pieces)
	for _, p := range pieces {
		if p.LeaderEpoch > st.epoch { // the epoch may begin in a WAL or a compacted piece, below its first upload
			b.rangeFor(st, firstOfEpoch(pieces, p))
		}
		if !p.Compacted && !b.walFillsGapBefore(st, p, pieces) {
			b.attach(st, p)
		}
		highest = max(highest, p.End)
	}
	for _, p := range pieces {
		if p.Compacted && !st.holds(max(p.Start, st.logStart), p.End) {
			lostCheckpoint = b.foldUnder(st, p) || lostCheckpoint
			b.attachCompacted(st, p)
		}
	}
	st.firstTimestamp = 0
	if lostCheckpoint { // the state is replayed from what is left, which may lack a transaction's marker
		st.stableAt = 0
	}
	st.compaction = Compaction{} // pieces may have brought superseded records back
	if last := st.last(); last.end == Open {
		last.end = max(b.reach(st, last), st.logStart)
	}
	if lostCheckpoint && st.logStart > b.FirstOffset(st.id) {
		st.startWithHole()
	}
	for _, r := range st.ranges {
		b.fillHoles(st, r)
		b.sortEpochs(r)
	}
	// Offsets jump if records may have been acknowledged beyond the known end, or if some were seen there.
	if from := st.nextStart(); !complete && !whole || highest > from {
		highest = max(highest, from)
		b.skipTo(st, highest+min(skippedOffsets, (math.MaxInt64-highest)/2))
	} else if !complete { // clients may have seen leader epochs that left no trace
		b.appendRange(st, st.epoch+skippedLeaderEpochs, from, from)
	}
	slices.SortStableFunc(st.holes, func(a, b *hole) int { return cmp.Compare(a.from, b.from) })
	if cut, isCut := b.found.Cuts[st.id]; isCut {
		for _, h := range st.holes {
			if h.from <= cut && cut < h.to {
				h.why = fmt.Sprintf(cutReason, cut)
			}
		}
	}
}

const cutReason = "the restore has left out the records from offset %d on"

// RestoreCut returns the offset at which a restore has ended the partition although the bucket had later records, if
// the hole is from that.
func (h Hole) RestoreCut() (offset int64, isCut bool) {
	_, err := fmt.Sscanf(h.Why, cutReason, &offset)
	return offset, err == nil && h.Operator == RestoreOperator
}

// withoutAbandonedEntries cuts sorted WAL pieces back to where their leader epoch ended, as recovery does. Appends
// that failed during a stall may have reached the WAL anyway, and their offsets belong to the next epoch.
func (st *stream) withoutAbandonedEntries(pieces []Piece) []Piece {
	var kept []Piece
	laterStart, lowestStart := int64(math.MaxInt64), int64(math.MaxInt64)
	for i, p := range slices.Backward(pieces) {
		if i+1 < len(pieces) && pieces[i+1].LeaderEpoch > p.LeaderEpoch {
			laterStart = lowestStart
		}
		lowestStart = min(lowestStart, p.Start)
		end := laterStart
		if r := st.containing(p.LeaderEpoch); r != nil && r.end != Open {
			end = min(end, r.end)
		}
		// If the epoch's range was dropped because it had no records, only the next one still tells where it ended.
		if i := slices.IndexFunc(st.ranges, func(r *rng) bool { return r.epoch > p.LeaderEpoch }); i >= 0 {
			end = min(end, st.ranges[i].start)
		}
		switch {
		case !p.Object.IsZero() || p.End <= end:
			kept = append(kept, p)
		case p.Start < end:
			p.End = end
			kept = append(kept, p)
		}
	}
	slices.Reverse(kept)
	return kept
}

// dropMissing removes the references to what has been deleted, and reports whether a checkpoint was among them.
func (b *rebuild) dropMissing(st *stream) (lostCheckpoint bool) {
	for _, r := range st.ranges {
		r.refs = listOf(slices.DeleteFunc(r.refs.slice(), func(x ref) bool { return !b.found.Intact(x.object) })...)
		if r.checkpointAt >= 0 && !b.found.Intact(r.checkpoint) {
			r.checkpoint, r.checkpointAt, r.checkpointBytes, lostCheckpoint = ObjectID{}, -1, 0, true
		}
	}
	for _, h := range st.holes {
		if !b.found.Intact(h.quarantine) {
			h.quarantine = ObjectID{}
		}
	}
	return lostCheckpoint
}

// startWithHole lowers the log start offset by one if no checkpoint reaches it, and fillHoles then makes that offset a
// hole. The replay of the partition's state, which has no checkpoint to start from, jumps over it to the first record.
func (st *stream) startWithHole() {
	if slices.ContainsFunc(st.ranges, func(r *rng) bool { return r.checkpointAt >= st.logStart }) {
		return
	}
	// An earlier restore may have lowered it. A second step down would uncover deleted records of the first batch.
	if slices.ContainsFunc(st.holes, func(h *hole) bool { return h.from <= st.logStart && st.logStart < h.to }) {
		return
	}
	for _, r := range st.ranges {
		if r.refs.len() > 0 {
			first := r.refs.at(0)
			first.start = max(first.start, st.logStart)
			r.refs.set(0, first)
		}
	}
	st.logStart--
	st.ranges[0].start = min(st.ranges[0].start, st.logStart)
}

// reach returns the offset up to which an open range is known to extend.
func (b *rebuild) reach(st *stream, r *rng) int64 {
	end := max(r.committed, b.pending[r])
	for _, h := range st.holes {
		if h.epoch == r.epoch {
			end = max(end, h.to)
		}
	}
	return end
}

// rangeFor returns the range of a piece, which it opens if the piece's leader epoch is new. It returns nil for a piece
// that contradicts the stream.
func (b *rebuild) rangeFor(st *stream, p Piece) *rng {
	if p.LeaderEpoch > st.epoch {
		if last := st.last(); last.end == Open {
			last.end = b.reach(st, last)
			if b.pending[last] == 0 { // a recovery needs its range to end where the WAL does, so a gap goes in the next
				last.end = max(last.end, p.Start)
			}
		}
		b.appendRange(st, p.LeaderEpoch, st.nextStart(), Open)
	}
	r := st.containing(p.LeaderEpoch)
	if r == nil || p.Start < r.start || r.end != Open && p.End > r.end || st.overlap(r.epoch, p.Start, p.End) {
		return nil
	}
	return r
}

func (b *rebuild) appendRange(st *stream, epoch int32, start, end int64) {
	st.epoch = epoch
	st.ranges = append(st.ranges, &rng{
		epoch: epoch, wal: b.found.Nonce, generation: 1, start: start, end: end, committed: start, checkpointAt: -1,
	})
}

// firstOfEpoch returns the piece with the lowest offset in the leader epoch of p.
func firstOfEpoch(pieces []Piece, p Piece) Piece {
	for _, x := range pieces {
		if x.LeaderEpoch == p.LeaderEpoch && x.Start < p.Start {
			p = x
		}
	}
	return p
}

// walFillsGapBefore reports whether p is an object that overtook an earlier upload, and an object WAL has the records
// of both. A WAL adds nothing below the committed end, so attaching p would leave a hole.
func (b *rebuild) walFillsGapBefore(st *stream, p Piece, pieces []Piece) bool {
	r := b.rangeFor(st, p)
	if r == nil || p.Object.IsZero() || p.Start <= r.committed {
		return false
	}
	return slices.ContainsFunc(pieces, func(w Piece) bool {
		return w.Object.IsZero() && w.LeaderEpoch == p.LeaderEpoch && w.Start <= r.committed && w.End >= p.End &&
			(r.end == Open || r.end == w.End)
	})
}

// attach extends a stream by a piece. Brokers upload only durable records, so an object is valid whether or not its
// commit was applied. A piece in a WAL adds no reference: it is noted in b.pending, for the WAL's recovery to upload.
func (b *rebuild) attach(st *stream, p Piece) {
	// A WAL adds nothing below the committed end. It may still have the offsets of a gap, as when a restore is
	// repeated after an object was lost, and those must not make the whole piece a contradiction.
	if known := st.containing(p.LeaderEpoch); known != nil && p.Object.IsZero() && p.End > known.committed {
		p.Start = max(p.Start, known.committed)
	}
	r := b.rangeFor(st, p)
	if r == nil {
		return
	}
	if p.Object.IsZero() {
		r.wal = p.WAL
		if (b.pending[r] == 0 || p.Start <= r.committed) && p.End > r.committed {
			// If the uploads before the piece are lost, fillHoles makes their offsets a gap. The WAL then continues after
			// it, because it may have the only copy of the later records.
			r.committed = max(r.committed, p.Start)
			b.pending[r] = p.End
		}
		return
	}
	// The loop adds references only where the range has none. So a piece below the committed end, which is a merged copy
	// or the child of a manifest, stands in only for missing objects.
	i := r.refAt(p.Start)
	for at := p.Start; at < p.End; i++ {
		x := ref{start: at, end: p.End, maxTimestamp: p.MaxTimestamp, object: p.Object, epoch: p.LeaderEpoch}
		at = p.End
		if i < r.refs.len() {
			x.end, at = min(p.End, r.refs.at(i).start), r.refs.at(i).end
		}
		if x.end > max(x.start, st.logStart) {
			x.bytes = uint64(float64(p.Bytes) * float64(x.end-x.start) / float64(p.End-p.Start))
			r.refs.replace(i, i, x)
			i++
		}
	}
	r.committed = max(r.committed, p.End)
	if p.Checkpoint && p.End > r.checkpointAt && r.folded == 0 {
		r.checkpoint, r.checkpointAt, r.checkpointBytes = p.Object, p.End, p.Bytes
	}
	o := &object{size: p.Size, crc: p.CRC, entries: 1, manifest: p.Manifest, payload: p.Payload}
	if p.Payload > 0 {
		o.order = measuredOrder
	}
	b.objects[p.Object] = o
}

// fillHoles records a hole wherever a closed range has no object. If an object WAL holds everything from the range's
// committed end to its end, those offsets get no hole: the WAL is marked for recovery, which uploads them.
func (b *rebuild) fillHoles(st *stream, r *rng) {
	if end, ok := b.pending[r]; ok && end == r.end {
		w := b.wals[r.wal]
		w.state, w.trim = metadatapb.WalState_WAL_STATE_RECOVERING, max(w.trim, b.found.WALStarts[w.id])
	} else {
		r.committed = r.end
	}
	at := max(st.logStart, r.start)
	for _, x := range append(r.refs.slice(), ref{start: r.committed}) { // the extra reference finds a gap at the end
		if at < x.start {
			st.holes = append(st.holes, st.unsettled(restoreHole(r, at, x.start))...)
		}
		at = x.end
	}
}

func restoreHole(r *rng, from, to int64) *hole {
	return &hole{
		epoch: r.epoch, wal: r.wal, from: from, to: to, accepted: true, operator: RestoreOperator,
		why: "not in the bucket at restore",
	}
}

// skipTo has a closed stream continue at offset next, in a leader epoch that the lost cluster cannot have reached.
func (b *rebuild) skipTo(st *stream, next int64) {
	if from := st.nextStart(); from > st.last().end { // a range is followed by one gap at most
		b.appendRange(st, st.epoch+1, from, from)
	}
	st.holes = append(st.holes, restoreHole(st.last(), st.last().end, next))
	b.appendRange(st, st.epoch+skippedLeaderEpochs, next, next)
}

// countReferences recounts the references to each object, destroys the objects without any, and forgets unused WALs.
func (b *rebuild) countReferences() {
	ids := slices.SortedFunc(maps.Keys(b.objects), ObjectID.Compare)
	for _, id := range ids {
		// Deleting a manifest deletes its children. One that is not intact is therefore demoted to an ordinary object:
		// streams now refer to its surviving children directly, or the sweep for orphaned objects removes them.
		o := b.objects[id]
		o.live, o.manifest = countList{}, o.manifest && b.found.Intact(id)
	}
	named := map[uuid.UUID]bool{}
	for _, id := range b.sortedStreams() {
		use := func(object ObjectID) {
			if !object.IsZero() {
				b.objects[object].addReference(id)
			}
		}
		for _, r := range b.streams.get(id).ranges {
			named[r.wal] = true
			use(r.checkpoint)
			for _, x := range r.refs.all() {
				use(x.object)
			}
		}
		for _, h := range b.streams.get(id).holes {
			use(h.quarantine)
		}
	}
	for _, id := range ids {
		if o := b.objects[id]; o.live.len() == 0 && o.destroyedIndex == 0 {
			o.destroyedIndex = b.index
		}
	}
	for _, w := range b.sortedWals() {
		if w.deleted && !named[w.id] {
			delete(b.wals, w.id)
		}
	}
}
