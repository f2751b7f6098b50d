package restore

import (
	"slices"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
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
	uploads map[int64][]uint64         // by broker epoch, the sequences of this cluster's data objects and manifests
	wals    map[metadata.UUID][]uint64 // by object WAL, its sequences in ascending order; includes other clusters' WALs

	unreferenced []metadata.ObjectID // the listed objects that the snapshot does not refer to
}

// hasNewObject reports whether a live broker has stored an object that it can have committed after the snapshot. Its
// sequence may be below b.Used, because a merge can commit a later sequence while earlier uploads are still under way.
func (l *listing) hasNewObject(b metadata.Broker) bool {
	count, _ := l.uploadsAfter(b)
	return count > 0 || slices.ContainsFunc(l.unreferenced, func(id metadata.ObjectID) bool {
		return id.Epoch == b.Epoch && id.Seq >= b.Low
	})
}

// uploadsAfter returns how many objects a live broker has stored since the snapshot, and whether their sequences are
// consecutive. A sequence may be missing because its upload failed, but also because the store lost the object.
func (l *listing) uploadsAfter(b metadata.Broker) (count uint64, consecutive bool) {
	// A lower sequence that is missing may have been merged, deleted or given up, so its absence proves nothing.
	first := max(b.Low, b.Used)
	end := first
	for _, seq := range l.uploads[b.Epoch] {
		if seq >= first {
			count, end = count+1, max(end, seq+1)
		}
	}
	return count, count == end-first
}

// hasAllUploads reports whether the snapshot knows every broker epoch that ran, and none of their objects is missing.
// It cannot notice that a broker's last objects are missing, because those leave no gap in the sequences.
func (r *run) hasAllUploads() bool {
	if r.damaged || r.ranEpoch > r.base.Progress().Epoch {
		return false
	}
	return !slices.ContainsFunc(r.base.Brokers(), func(b metadata.Broker) bool {
		_, consecutive := r.listing.uploadsAfter(b)
		return b.Live && !consecutive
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
	// Any one suffices: a clean stop with nothing missing, WALs with every record, or a single WAL with all its uploads.
	return r.Clean && !r.damaged || r.Whole || r.hasAllUploads() && writers == 1
}

// walsAreWhole reports whether every acknowledged record is in an object or in an object WAL that was read (rule 61).
// A broker's last object may be missing, because a WAL keeps the records of an upload until the next one is committed.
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
		// A live broker without an open WAL in the snapshot may have begun one that was not read. A WAL that was trimmed
		// although no upload is listed shows that an upload is missing.
		if b.Live && (!hasWAL || !r.listing.hasNewObject(b) && r.listing.trimmedSince(w)) {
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
