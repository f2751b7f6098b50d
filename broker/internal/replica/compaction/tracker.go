package compaction

import (
	"math"
	"time"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/stamp"
)

// View is a partition at one moment.
type View struct {
	metadata.Compaction
	Settings topicconfig.Compaction
	LogStart int64
	Limit    int64             // nothing at or above it may be compacted
	Extents  []metadata.Extent // of the partition
	Now      int64             // Unix milliseconds
	// AheadMaxMs is how far ahead of the clock a timestamp may be.
	AheadMaxMs int64
	Lifetime   Lifetime // nil unless records expire by themselves

	waited int64 // the records below it have waited for min.compaction.lag.ms, whatever their timestamps say
}

// FirstDirty returns the first offset that no cleaning has seen.
func (v *View) FirstDirty() int64 { return max(v.Cleaned, v.LogStart) }

// newestCleanable returns the newest timestamp that min.compaction.lag.ms lets a cleaning pass.
func (v *View) newestCleanable() int64 {
	if v.Settings.MinLagMs == 0 {
		return math.MaxInt64
	}
	return v.Now - v.Settings.MinLagMs
}

// dirty returns the bytes of the uncompacted extents that are old enough, and the newest timestamp of any.
func (v *View) dirty() (bytes uint64, newest int64) {
	young := false
	for _, x := range v.Extents {
		if x.IsCheckpoint() || x.Start >= v.Limit {
			continue
		}
		if x.End > v.Cleaned {
			young = young || x.End > v.waited && x.MaxTimestamp > v.newestCleanable()
			newest = max(newest, x.MaxTimestamp)
		}
		if !young {
			bytes += x.Bytes
		}
	}
	return bytes - min(bytes, v.CleanBytes), newest
}

// tombstoneHorizon returns the offset below which tombstones have outlived delete.retention.ms, or 0 if none have,
// and when that time began for the last of them.
func (v *View) tombstoneHorizon() (horizon, sinceMs int64) {
	for _, m := range v.Marks {
		if v.Now-m.WallMs < v.Settings.DeleteRetentionMs {
			break
		}
		horizon = m.End
		sinceMs = max(sinceMs, m.WallMs)
	}
	return horizon, sinceMs
}

const (
	retryMinMs = 1000
	retryMaxMs = 600_000

	// RetryMax is the longest pause after a compaction that failed.
	RetryMax = retryMaxMs * time.Millisecond
	// A partition also counts as rolled when its uncompacted timestamps span segment.ms, because the time that it has
	// waited restarts with each move and restart. spanWaitMs is the least wait in that case. It keeps a load of historical
	// records, whose timestamps span far more, from being compacted as it arrives.
	spanWaitMs = 600_000
	// unmeasuredWaitMs is how long a partition waits for the merger to count the bytes of objects from feature level 2.
	unmeasuredWaitMs = 60_000
	// overdueReadBytesPerMs is the average rate at which a partition that is always overdue is read: about 4 MB/s.
	overdueReadBytesPerMs = 4 << 10
)

// Tracker decides when one partition is due for compaction. The zero value is ready for use. It has no lock, because
// only the broker's compaction task uses it, and it does no I/O.
//
// The task first checks Waiting. If NeedsTimestamp says so, it reads the first dirty batch and passes its timestamp to
// SetTimestamp. It then calls Plan, and reports the outcome of a cleaning with Committed or Failed. The Tracker keeps
// that timestamp, so that checking an unchanged partition costs no store read, and backs off after failures, so that a
// partition that cannot be compacted is not tried in every round.
type Tracker struct {
	seenAt    int64 // when the partition was first seen dirty since its last cleaning; 0 if it was not
	cleaned   int64 // View.Cleaned at that time
	known     bool  // offset and timestamp are set
	offset    int64 // the first dirty (uncompacted) offset
	timestamp int64 // of the batch there

	plannedAt  int64 // of the last cleaning that finished
	unfinished int64 // where a cleaning that filled its map, or was interrupted, meant to end
	retryAt    int64 // the end of the backoff after a failure, in Unix milliseconds
	retryMs    int64 // the length of that backoff

	survey survey

	marksSeen map[metadata.TombstoneMark]stamp.Seen // see CorrectStamps
	future    stamp.Prefix                          // see correctLag
	waitedAt  int64                                 // when the records of future will have waited, or 0
	waited    int64                                 // see View.waited
}

// Waiting reports whether the partition is backing off after a failure. A wall clock that has jumped back ends the
// backoff instead of prolonging it.
func (t *Tracker) Waiting(now int64) bool { return now < t.retryAt && t.retryAt-now <= t.retryMs }

// NeedsTimestamp reports whether SetTimestamp must precede Plan. A trim alone costs no read, unless it has removed a
// batch that was too young.
func (t *Tracker) NeedsTimestamp(v *View) bool {
	unblocked := t.offset != v.FirstDirty() && t.timestamp > v.newestCleanable()
	return v.FirstDirty() < v.Limit && (!t.known || t.cleaned != v.Cleaned || unblocked)
}

// SetTimestamp supplies the timestamp of the first batch at or after v.FirstDirty().
func (t *Tracker) SetTimestamp(v *View, timestamp int64) {
	if t.seenAt == 0 || t.cleaned != v.Cleaned {
		t.seenAt, t.cleaned = v.Now, v.Cleaned
	}
	t.known, t.offset, t.timestamp = true, v.FirstDirty(), timestamp
}

// Plan returns the cleaning that is due, without its spans.
func (t *Tracker) Plan(v *View) (p Plan, due bool) {
	p = Plan{
		Cleaned: v.Cleaned, CleanBytes: v.CleanBytes, NewestTimestamp: v.newestCleanable(), Waited: v.waited,
		PlannedMs: v.Now, settings: v.Settings, lifetime: v.Lifetime,
	}
	p.TombstoneHorizon, p.horizonMs = v.tombstoneHorizon()
	expired := t.expiryDueAt(v) <= v.Now
	p.expiring = expired && v.Cleaned > v.LogStart
	if v.FirstDirty() < v.Limit && (t.timestamp <= p.NewestTimestamp || v.FirstDirty() < v.waited) {
		p.MapUntil = min(t.unfinished, v.Limit)
		if expired || t.dirtyEnough(v) {
			p.MapUntil = v.Limit
		}
	}
	// A cleaning is due if it has new records to map, or expired records or tombstones that are still in the log.
	return p, p.MapUntil > v.FirstDirty() || p.expiring || p.TombstoneHorizon > v.LogStart && v.LogStart < v.Limit
}

// dirtyEnough reports whether the uncompacted records justify a cleaning: the oldest has passed max.compaction.lag.ms,
// or the dirty ratio is reached and Kafka would have rolled their segment. weir has no segments, but Kafka compacts
// only those that have rolled.
func (t *Tracker) dirtyEnough(v *View) bool {
	s, waited := &v.Settings, v.Now-t.seenAt
	bytes, newest := v.dirty()
	age, span := waited, int64(0)
	if t.timestamp >= 0 {
		age, span = max(waited, v.Now-t.timestamp), newest-t.timestamp
	}
	rolled := bytes >= uint64(s.SegmentBytes) || waited >= s.SegmentMs || span >= s.SegmentMs && waited >= spanWaitMs
	sinceLast := v.Now - t.plannedAt // negative after the clock has jumped back
	overdue := age >= s.MaxLagMs && (sinceLast < 0 || sinceLast >= v.overduePauseMs())
	return overdue || rolled && float64(bytes) >= s.MinDirtyRatio*float64(bytes+v.CleanBytes)
}

// overduePauseMs returns the least time between two cleanings for max.compaction.lag.ms. Records with old timestamps
// are overdue as they arrive, and each would otherwise have the whole partition read again.
func (v *View) overduePauseMs() int64 {
	return min(v.Settings.MaxLagMs, int64(v.CleanBytes/overdueReadBytesPerMs))
}

// Bytes returns the size of the partition's uploaded records.
func (v *View) Bytes() (bytes uint64) {
	for _, x := range v.Extents {
		if !x.IsCheckpoint() {
			bytes += x.Bytes
		}
	}
	return bytes
}

// NextCheck returns the Unix milliseconds at which time alone may next make a cleaning due, or math.MaxInt64. It is
// valid after a Plan that found none due.
func (t *Tracker) NextCheck(v *View) int64 {
	next, s := int64(math.MaxInt64), &v.Settings
	consider := func(since, wait int64) {
		if since < math.MaxInt64-wait && since+wait > v.Now {
			next = min(next, since+wait)
		}
	}
	for _, m := range v.Marks {
		consider(m.WallMs, s.DeleteRetentionMs)
	}
	consider(t.expiryDueAt(v), 0)
	if v.Lifetime != nil && t.survey.end < v.Limit {
		consider(t.survey.madeAt, expiryPauseMs)
	}
	if v.FirstDirty() >= v.Limit {
		return next
	}
	consider(t.seenAt, s.SegmentMs)
	consider(t.seenAt, spanWaitMs)
	consider(t.seenAt, s.MaxLagMs)
	consider(t.timestamp, s.MaxLagMs)
	consider(t.plannedAt, v.overduePauseMs())
	consider(t.timestamp, s.MinLagMs)
	consider(t.waitedAt, 0)
	for _, x := range v.Extents {
		if x.IsCheckpoint() || x.End <= v.Cleaned {
			continue
		}
		consider(x.MaxTimestamp, s.MinLagMs)
		if x.Bytes == 0 && x.Start > v.FirstDirty() {
			consider(v.Now, unmeasuredWaitMs)
		}
	}
	return next
}

// Committed notes that metadata has applied a step of a cleaning.
func (t *Tracker) Committed(p Plan, step Step) {
	t.retryAt = 0
	t.retryMs = 0
	if step.MapFull || !step.Last {
		t.unfinished = p.MapUntil
	}
	if step.Last {
		t.plannedAt = p.PlannedMs
	}
	if step.Last && t.survey.first != 0 && t.survey.first <= p.PlannedMs { // another record is the first to expire now
		t.survey = survey{}
	}
}

// Failed makes the partition wait, twice as long after each consecutive failure.
func (t *Tracker) Failed(now int64) {
	t.retryMs = min(max(2*t.retryMs, retryMinMs), retryMaxMs)
	t.retryAt, t.known = now+t.retryMs, false
}
