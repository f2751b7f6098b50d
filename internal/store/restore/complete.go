package restore

import (
	"slices"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/metadata/metadatapb"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/objectwal"
)

// listing is the cluster's keys in the bucket.
type listing struct {
	uploads map[int64][]uint64         // sequences by broker epoch
	wals    map[metadata.UUID][]uint64 // sequences, ascending; those of other clusters too
}

// uploadsAfter returns how many objects a live broker has stored since the snapshot, and whether their sequences are
// consecutive. A sequence may be missing because its upload failed, but also because the store lost the object.
func (l *listing) uploadsAfter(b metadata.Broker) (count uint64, consecutive bool) {
	first := max(b.Low, b.Used)
	end := first
	for _, seq := range l.uploads[b.Epoch] {
		if seq >= first {
			count, end = count+1, max(end, seq+1)
		}
	}
	return count, count == end-first
}

// hasAllUploads reports whether the snapshot knows every broker that ran, and nothing that they stored is missing,
// except perhaps their last objects.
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
		uploads, _ := r.listing.uploadsAfter(b)
		if b.Live && (!hasWAL || uploads == 0 && r.listing.trimmedSince(w)) {
			return false
		}
	}
	return true
}

// trimmedSince reports whether keys of w were deleted that the snapshot needs. Only a later commit allows that.
func (l *listing) trimmedSince(w metadata.WAL) bool {
	keys := l.wals[w.ID]
	if len(keys) == 0 {
		return w.Durable > w.Trim
	}
	return objectwal.Position(keys[0]) > wal.Position(w.Trim)
}

// hasUnknownWriter reports whether a broker of the first release, which claims no epoch, may have begun another WAL.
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
