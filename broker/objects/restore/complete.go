package restore

import (
	"slices"
	"uuid"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// This file judges how much the bucket can have missed of the lost cluster. The object WALs (write-ahead logs that are
// stored as objects) are "whole" if they and the uploads hold every acknowledged record; offsets then continue without
// a jump. The streams are "consistent" if all were cut off at the same moment, which decides how transactions are
// ended.

// listing holds the sequence numbers in the keys that the restore has listed. A broker epoch numbers its uploads, and
// an object WAL numbers its objects.
type listing struct {
	uploads map[int64][]uint64     // by broker epoch, the sequences of this cluster's data objects and manifests
	wals    map[uuid.UUID][]uint64 // by object WAL, its sequences in ascending order; includes other clusters' WALs
}

// lacksUpload reports whether an object of a live broker is missing that it can have committed after the snapshot, and
// before a listed one. The upload may have failed, but the store may also have lost the object.
//
// Commits overtake each other, so such a sequence can be below one that the snapshot has. settled reports whether the
// snapshot has the outcome of a sequence. Its object may have been merged or deleted, so its absence proves nothing.
func (l *listing) lacksUpload(b metadata.Broker, settled func(metadata.ObjectID) bool) bool {
	isSettled := func(seq uint64) bool { return settled(metadata.ObjectID{Broker: b.ID, Epoch: b.Epoch, Seq: seq}) }
	next := b.Low
	for _, seq := range slices.Compact(slices.Sorted(slices.Values(l.uploads[b.Epoch]))) {
		if seq < next || isSettled(seq) {
			continue
		}
		for ; next < seq; next++ {
			if !isSettled(next) {
				return true
			}
		}
		next++
	}
	return false
}

// uploadsReach reports whether the listed uploads hold all that was trimmed from a WAL, so that it does not matter if
// the store has lost later ones. oldest is the result of oldestEntries for that WAL.
//
// A trim stops at the first object with an entry that is not committed yet, and uploads are committed in order. So if
// every entry of that object is in a listed upload, the trimmed entries are in earlier ones. One entry would not do,
// because a range that has been sealed is uploaded out of turn (rule 27). For the same reason, some entry must be of a
// partition that has not moved since: an idle partition's state or an interrupted deletion can leave any object first.
func uploadsReach(oldest []wal.Found, pieces []metadata.Piece) bool {
	type streamEpoch struct {
		stream uint64
		epoch  int32
	}
	uploadedTo := map[streamEpoch]int64{}
	newestEpoch := map[uint64]int32{}
	for _, p := range pieces {
		newestEpoch[p.Stream] = max(newestEpoch[p.Stream], p.LeaderEpoch)
		if !p.Object.IsZero() {
			key := streamEpoch{p.Stream, p.LeaderEpoch}
			uploadedTo[key] = max(uploadedTo[key], p.End)
		}
	}
	inTurn := false
	for _, e := range oldest {
		key := streamEpoch{uint64(e.Stream), int32(e.Epoch)}
		if uploadedTo[key] < e.Base+int64(e.Count) {
			return false
		}
		inTurn = inTurn || key.epoch == newestEpoch[key.stream]
	}
	return inTurn
}

// oldestEntries returns the records of a WAL's first object that has any.
func oldestEntries(entries []wal.Found) (oldest []wal.Found) {
	for _, e := range entries {
		if len(oldest) > 0 && e.Frame != oldest[0].Frame {
			break
		}
		if e.Count > 0 {
			oldest = append(oldest, e)
		}
	}
	return oldest
}

// hasAllUploads reports whether the snapshot knows every broker epoch that ran, and none of their objects is missing.
// It cannot notice that a broker's last objects are missing, because those leave no gap in the sequences.
func (r *run) hasAllUploads() bool {
	if r.damaged || r.ranEpoch > r.base.Progress().Epoch {
		return false
	}
	return !slices.ContainsFunc(r.base.Brokers(), func(b metadata.Broker) bool {
		return b.Live && r.listing.lacksUpload(b, r.base.Settled)
	})
}

// consistent reports whether all streams end at the same moment. One broker uploads its WAL in order, but several
// brokers upload at different times.
func (r *run) consistent() bool {
	writers := 0
	for _, w := range r.base.WALs() {
		if w.State != metadatapb.WalState_WAL_STATE_RELEASED {
			writers++
		}
	}
	// Any one suffices: a backup, a clean stop with nothing missing, WALs with every record, or a single WAL with all its
	// uploads.
	return r.ofBackup || r.Clean && !r.damaged || r.Whole || r.hasAllUploads() && writers == 1
}

// walsAreWhole reports whether every acknowledged record is in an object or in an object WAL that was read (rule 51).
func (r *run) walsAreWhole() bool {
	if !r.hasAllUploads() || r.hasUnknownWriter() {
		return false
	}
	writing := map[int32]metadata.WAL{}
	for _, w := range r.base.WALs() {
		if w.State == metadatapb.WalState_WAL_STATE_RELEASED {
			continue
		}
		if _, read := r.found.WALStarts[w.ID]; !read {
			return false
		}
		if w.State == metadatapb.WalState_WAL_STATE_OPEN {
			writing[w.Broker] = w
		}
	}
	for _, b := range r.base.Brokers() {
		w, hasWAL := writing[b.ID]
		// A live broker without an open WAL in the snapshot may have begun one that was not read. If a WAL was trimmed
		// beyond the listed uploads, the store may have lost the last ones, which leaves no gap in their sequences.
		if b.Live && (!hasWAL || r.listing.trimmedSince(w) && !uploadsReach(r.oldest[w.ID], r.found.Pieces)) {
			return false
		}
	}
	return true
}

// trimmedSince reports whether objects of w were deleted at or after the trim position that the snapshot has for it. A
// broker deletes those only after it has committed another upload.
func (l *listing) trimmedSince(w metadata.WAL) bool {
	keys := l.wals[w.ID]
	if len(keys) == 0 {
		return w.Durable > w.Trim
	}
	return objectwal.Position(keys[0]) > wal.Position(w.Trim)
}

// hasUnknownWriter reports whether a broker may have begun a WAL that the snapshot does not know. Only a cluster at the
// base feature level needs the check: brokers of the first release claim no epoch, so ranEpoch can miss their runs.
func (r *run) hasUnknownWriter() bool {
	if r.base.Level() > metadata.LevelBase {
		return false
	}
	unknown := 0
	for id, keys := range r.listing.wals {
		if _, known := r.base.WAL(id); !known && len(keys) > 1 { // a released WAL leaves its tombstone
			unknown++
		}
	}
	return unknown > 0
}
