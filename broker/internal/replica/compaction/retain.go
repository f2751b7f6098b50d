package compaction

import "github.com/weirmq/weir/broker/batch"

// This file decides which records of a batch stay.

// judge returns what stays of a batch, and whether that is less than it has. The result's data is valid until the next
// call. A batch that loses records may be judged twice in a row.
func (w *rewrite) judge(e Entry) (kept Entry, changed bool, err error) {
	if !w.open(e) {
		w.horizon = 0 // nothing later may expire: this batch may hold an older value, or need its marker
		return e, false, nil
	}
	w.valueDropped = false
	b, err := w.retain(e)
	if err != nil {
		return Entry{}, false, err
	}
	kept = e
	kept.Data = b
	kept.MaxTimestamp = b.MaxTimestamp()
	return kept, w.valueDropped || b.Count() != batch.Batch(e.Data).Count(), nil
}

// retain returns what stays of the open batch.
func (w *rewrite) retain(e Entry) (batch.Batch, error) {
	b := batch.Batch(e.Data)
	if b.Control() {
		keep := b.Count() > 0 && w.keepsMarker(b)
		return w.filter.Retain(func(batch.KeyedRecord) bool { return keep })
	}
	kept, err := w.filter.Rewrite(func(rec batch.KeyedRecord) batch.Fate {
		if e.Aborted || rec.Offset < w.span.Start || !w.keeps(rec) {
			return batch.Drop
		}
		return w.fateByLifetime(rec)
	})
	if err == nil && b.Transactional() && b.Count() > 0 {
		w.unmarked[b.ProducerID()] = w.unmarked[b.ProducerID()] || kept.Count() > 0
		w.emptiedTransactional = w.emptiedTransactional || kept.Count() == 0
	}
	return kept, err
}

// keepsMarker keeps a marker through the cleaning that removes the last record of its transaction. From then on it
// expires like a tombstone.
func (w *rewrite) keepsMarker(b batch.Batch) bool {
	hasRecords, hadRecords := w.unmarked[b.ProducerID()]
	delete(w.unmarked, b.ProducerID())
	switch {
	case hasRecords, len(b) > batch.MarkerSize: // a larger marker carries an abort page
		return true
	case hadRecords:
		w.newTombstones = true
		return true
	}
	return w.keepsUntilExpiry(b.BaseOffset())
}

func (w *rewrite) keeps(rec batch.KeyedRecord) bool {
	switch {
	case rec.Key == nil:
		return true
	case w.keys.supersedes(rec.Key, rec.Offset):
		return false
	}
	return !rec.NullValue || w.keepsUntilExpiry(rec.Offset)
}

// fateByLifetime turns a record that has expired into a tombstone. To drop it would leave a reader that has seen only
// an older value of its key with that value for good.
func (w *rewrite) fateByLifetime(rec batch.KeyedRecord) batch.Fate {
	expiresAt := w.plan.lifetime.expiresAt(rec)
	if expiresAt == 0 || expiresAt > w.plan.PlannedMs {
		return batch.Keep
	}
	if !w.keepsUntilExpiry(rec.Offset) { // the older values have been gone for delete.retention.ms
		return batch.Drop
	}
	w.newTombstones = w.newTombstones || rec.Offset < w.mapped-1
	w.valueDropped = true
	return batch.DropValue
}

// keepsUntilExpiry reports whether the tombstone or marker at an offset stays. Its delete.retention.ms starts with the
// first cleaning in which it is not the last record.
func (w *rewrite) keepsUntilExpiry(offset int64) bool {
	if offset < w.horizon {
		return false
	}
	if w.plan.Cleaned-1 <= offset && offset < w.mapped-1 {
		w.newTombstones = true
	}
	return true
}
