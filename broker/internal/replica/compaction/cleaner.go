package compaction

import (
	"errors"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/metadata"
)

// Entry is one stored batch.
type Entry struct {
	Base, End    int64
	MaxTimestamp int64
	Data         []byte
	// Aborted says that its transaction was aborted. Below Plan.Cleaned it need not be set: those batches are gone.
	Aborted bool
}

// Log is a partition's stored batches and the destination of those that stay.
type Log interface {
	// Scan shows visit, in order, every entry that overlaps [from, to) within one span, or returns an error. It may
	// skip leading entries that were trimmed, but not the last. Data is valid during the call only.
	Scan(from, to int64, visit func(Entry) error) error
	// Keep receives the next entry of the output. Data is valid during the call only.
	Keep(span metadata.Span, e Entry) error
}

// Plan describes one cleaning.
type Plan struct {
	// Spans are the offsets that may be rewritten, from the log start offset on, below the last stable offset.
	Spans []metadata.Span
	// Cleaned is the offset up to which earlier cleanings have compacted the log.
	Cleaned int64
	// MapUntil is the offset up to which this cleaning should map keys, and so compact.
	MapUntil int64
	// NewestTimestamp ends the cleaning before the first uncompacted batch with a later timestamp.
	NewestTimestamp int64
	// TombstoneHorizon is the offset below which tombstones and markers have expired. It is at most Cleaned.
	TombstoneHorizon int64
}

// Result is the outcome of a cleaning. The output replaces the offsets up to the end of its last entry.
type Result struct {
	Cleaned       int64
	Rewritten     bool // false if there was nothing to do; Keep was then never called
	MapFull       bool // another cleaning has to continue at Cleaned
	NewTombstones bool // it kept a tombstone or a marker whose delete.retention.ms starts now
	ReadBytes     uint64
}

// Cleaner compacts partitions, one at a time.
type Cleaner struct {
	MapBytes int64
	Salt     [16]byte // random

	filter *batch.Filter
}

// errStop ends a scan early.
var errStop = errors.New("compaction: end of the scan")

// cleaning is one run of a Cleaner. Plan.Cleaned is where the run starts to map keys, and Result.Cleaned how far it has
// come.
type cleaning struct {
	Plan
	Result
	log    Log
	filter *batch.Filter
	keys   *keyMap
	end    int64 // of the last batch that was mapped

	// unmarked has the producers that had transactional records after their last marker. The value says whether the output
	// keeps any of those records.
	unmarked map[int64]bool
}

// Clean writes the compacted form of a prefix of log.
func (c *Cleaner) Clean(log Log, p Plan) (Result, error) {
	if c.filter == nil {
		c.filter = batch.NewFilter(batch.DefaultUnpackLimit)
	}
	first, offsets := p.Cleaned, int64(0)
	for i, s := range p.Spans {
		if i == 0 {
			first = max(first, s.Start)
		}
		offsets += max(min(s.End, p.MapUntil)-max(s.Start, p.Cleaned), 0)
	}
	r := cleaning{Plan: p, log: log, filter: c.filter, keys: newKeyMap(first, offsets, c.MapBytes, c.Salt)}
	r.Result.Cleaned, r.end = p.Cleaned, p.Cleaned
	if err := r.mapKeys(); err != nil && !errors.Is(err, errStop) {
		return Result{}, err
	}
	if r.Result.Cleaned == p.Cleaned && p.TombstoneHorizon == 0 {
		return r.Result, nil
	}
	err := r.rewrite()
	return r.Result, err
}

// open prepares the filter for e, and reports whether its records may supersede others and be removed.
// Widening this test needs a reset of Plan.Cleaned: batches that it rejected earlier can hold superseded values.
func (r *cleaning) open(e Entry) bool {
	b, err := batch.Parse(e.Data)
	return err == nil && len(b) == len(e.Data) && b.BaseOffset() == e.Base && b.NextOffset() == e.End &&
		b.ComputeCRC() == b.CRC() && r.filter.Open(b) == nil
}

func (r *cleaning) mapKeys() error {
	for _, s := range r.Spans {
		from, to := max(s.Start, r.Plan.Cleaned), min(s.End, r.MapUntil)
		if from >= to {
			continue
		}
		if err := r.log.Scan(from, to, func(e Entry) error { return r.mapEntry(e, from) }); err != nil {
			return err
		}
	}
	return nil
}

func (r *cleaning) mapEntry(e Entry, from int64) error {
	if e.MaxTimestamp > r.NewestTimestamp {
		return errStop
	}
	if !e.Aborted && r.open(e) && !batch.Batch(e.Data).Control() {
		for rec := range r.filter.Records {
			if rec.Offset < from || rec.Key == nil {
				continue
			}
			if r.MapFull = !r.keys.put(rec.Key, rec.Offset); r.MapFull {
				return errStop
			}
			r.Result.Cleaned, r.end = rec.Offset+1, e.End
		}
	}
	r.Result.Cleaned, r.end = e.End, e.End
	return nil
}

func (r *cleaning) rewrite() error {
	// The last record may be the last of the log, which Kafka's active segment protects. It expires once another follows.
	horizon := min(r.TombstoneHorizon, r.Result.Cleaned-1)
	r.unmarked = map[int64]bool{}
	for _, s := range r.Spans {
		to := min(s.End, r.end)
		if s.Start >= to {
			break
		}
		err := r.log.Scan(s.Start, to, func(e Entry) error {
			r.Rewritten, r.ReadBytes = true, r.ReadBytes+uint64(len(e.Data))
			if !r.open(e) {
				horizon = 0 // nothing later may expire: this batch may hold an older value, or need its marker
				return r.log.Keep(s, e)
			}
			b, err := r.retain(e, s.Start, horizon)
			// An emptied batch is dropped, unless it is the last of its span.
			if err != nil || b.Count() == 0 && e.End < to {
				return err
			}
			e.Data, e.MaxTimestamp = b, b.MaxTimestamp()
			return r.log.Keep(s, e)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// retain returns what stays of the open batch.
func (r *cleaning) retain(e Entry, start, horizon int64) (batch.Batch, error) {
	b := batch.Batch(e.Data)
	if b.Control() {
		keep := b.Count() > 0 && r.keepsMarker(b, horizon)
		return r.filter.Retain(func(batch.KeyedRecord) bool { return keep })
	}
	kept, err := r.filter.Retain(func(rec batch.KeyedRecord) bool {
		return !e.Aborted && rec.Offset >= start && r.keeps(rec, horizon)
	})
	if err == nil && b.Transactional() && b.Count() > 0 {
		r.unmarked[b.ProducerID()] = r.unmarked[b.ProducerID()] || kept.Count() > 0
	}
	return kept, err
}

// keepsMarker keeps a marker through the cleaning that removes the last record of its transaction. From then on it
// expires like a tombstone.
func (r *cleaning) keepsMarker(b batch.Batch, horizon int64) bool {
	hasRecords, hadRecords := r.unmarked[b.ProducerID()]
	delete(r.unmarked, b.ProducerID())
	switch {
	case hasRecords, len(b) > batch.MarkerSize: // a larger marker carries an abort page
		return true
	case hadRecords:
		r.NewTombstones = true
		return true
	}
	return r.keepsUntilExpiry(b.BaseOffset(), horizon)
}

func (r *cleaning) keeps(rec batch.KeyedRecord, horizon int64) bool {
	switch {
	case rec.Key == nil:
		return true
	case r.keys.supersedes(rec.Key, rec.Offset):
		return false
	}
	return !rec.NullValue || r.keepsUntilExpiry(rec.Offset, horizon)
}

// keepsUntilExpiry reports whether the tombstone or marker at an offset stays. Its delete.retention.ms starts with the
// first cleaning in which it is not the last record.
func (r *cleaning) keepsUntilExpiry(offset, horizon int64) bool {
	if offset < horizon {
		return false
	}
	if r.Plan.Cleaned-1 <= offset && offset < r.Result.Cleaned-1 {
		r.NewTombstones = true
	}
	return true
}
