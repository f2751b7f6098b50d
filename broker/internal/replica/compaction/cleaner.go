package compaction

import (
	"errors"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/metadata"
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
	// Keep receives the next entry of the output. span begins where the range does that the entry belongs to. Data is
	// valid during the call only.
	Keep(span metadata.Span, e Entry) error
}

// Plan describes one cleaning.
type Plan struct {
	// Spans are the offsets that may be rewritten, from the log start offset on, below the last stable offset.
	Spans []metadata.Span
	// Cleaned is the offset up to which earlier cleanings have compacted the log.
	Cleaned int64
	// CleanBytes is the size of the log below Cleaned.
	CleanBytes uint64
	// MapUntil is the offset up to which this cleaning should map keys, and so compact.
	MapUntil int64
	// NewestTimestamp ends the cleaning before the first uncompacted batch with a later timestamp.
	NewestTimestamp int64
	// Waited is the offset below which NewestTimestamp does not apply.
	Waited int64
	// TombstoneHorizon is the offset below which tombstones and markers have expired. It is at most Cleaned.
	TombstoneHorizon int64
	// PlannedMs is the time of the plan, in Unix milliseconds.
	PlannedMs int64

	lifetime  Lifetime               // of the records; nil in most topics
	expiring  bool                   // records have expired by PlannedMs
	settings  topicconfig.Compaction // that it was planned with
	horizonMs int64                  // when delete.retention.ms began for the youngest tombstone below TombstoneHorizon
}

// Cleaner compacts partitions, one at a time.
type Cleaner struct {
	MapBytes int64
	Salt     [16]byte // random

	filter *batch.Filter
}

// errStop ends a scan early.
var errStop = errors.New("compaction: end of the scan")

// Cleaning is one compaction of a partition. It has mapped the keys of the dirty records, and removes what they
// supersede in steps, by ascending offset.
type Cleaning struct {
	plan   Plan
	log    Log
	filter *batch.Filter

	keys    *keyMap
	mapped  int64 // the keys of the offsets [plan.Cleaned, mapped) are in the map
	end     int64 // of the last batch that was mapped
	newest  int64 // the largest timestamp of the batches that were mapped
	mapFull bool

	committed, proposed progress
}

// Begin maps the keys of the dirty records. It returns nil if the plan leaves nothing to do.
func (c *Cleaner) Begin(log Log, p Plan) (*Cleaning, error) {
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
	r := &Cleaning{
		plan: p, log: log, filter: c.filter, keys: newKeyMap(first, offsets, c.MapBytes, c.Salt),
		mapped: p.Cleaned, end: p.Cleaned,
	}
	if err := r.mapKeys(); err != nil && !errors.Is(err, errStop) {
		return nil, err
	}
	if r.mapped == p.Cleaned && p.TombstoneHorizon == 0 && !p.expiring {
		return nil, nil
	}
	// The last record may be the last of the log, which Kafka's active segment protects. It expires once another follows.
	r.committed = progress{horizon: min(p.TombstoneHorizon, r.mapped-1), unmarked: map[int64]bool{}}
	return r, nil
}

// AllowedBy reports whether other settings than those of the plan let the cleaning remove the same records, at a time
// in Unix milliseconds. Only these two settings protect records. The others decide when a cleaning starts.
func (r *Cleaning) AllowedBy(s topicconfig.Compaction, now int64) bool {
	p := &r.plan
	oldEnough := s.MinLagMs <= p.settings.MinLagMs || r.mapped == p.Cleaned || r.newest <= now-s.MinLagMs
	expired := s.DeleteRetentionMs <= p.settings.DeleteRetentionMs || p.TombstoneHorizon == 0 ||
		now-p.horizonMs >= s.DeleteRetentionMs
	return oldEnough && expired
}

// Memory returns the size of the key map.
func (r *Cleaning) Memory() int64 { return int64(len(r.keys.slots)*slotBytes + len(r.keys.superseded)) }

// DropKeys frees the key map after the last step, which then cannot be repeated.
func (r *Cleaning) DropKeys() { r.keys = &keyMap{} }

// open prepares the filter for e, and reports whether its records may supersede others and be removed.
// Widening this test needs a reset of Plan.Cleaned: batches that it rejected earlier can hold superseded values.
func (r *Cleaning) open(e Entry) bool { return openEntry(r.filter, e) }

func openEntry(filter *batch.Filter, e Entry) bool {
	b, err := batch.Parse(e.Data)
	return err == nil && len(b) == len(e.Data) && b.BaseOffset() == e.Base && b.NextOffset() == e.End &&
		b.ComputeCRC() == b.CRC() && filter.Open(b) == nil
}

func (r *Cleaning) mapKeys() error {
	for _, s := range r.plan.Spans {
		from, to := max(s.Start, r.plan.Cleaned), min(s.End, r.plan.MapUntil)
		if from >= to {
			continue
		}
		if err := r.log.Scan(from, to, func(e Entry) error { return r.mapEntry(e, from) }); err != nil {
			return err
		}
	}
	return nil
}

func (r *Cleaning) mapEntry(e Entry, from int64) error {
	if e.MaxTimestamp > r.plan.NewestTimestamp && e.End > r.plan.Waited {
		return errStop
	}
	r.newest = max(r.newest, e.MaxTimestamp)
	if !e.Aborted && r.open(e) && !batch.Batch(e.Data).Control() {
		for rec := range r.filter.Records {
			if rec.Offset < from || rec.Key == nil {
				continue
			}
			if !r.keys.put(rec.Key, rec.Offset) {
				r.mapFull = true
				return errStop
			}
			r.mapped, r.end = rec.Offset+1, e.End
		}
	}
	r.mapped, r.end = e.End, e.End
	return nil
}
