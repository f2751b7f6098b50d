package retention

import (
	"errors"
	"iter"
	"math"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// Log is the part of *stream.Stream that a Tracker reads.
type Log interface {
	Extents(from, to int64) iter.Seq[stream.Extent]
	Split(sc *host.Scope, x stream.Extent) ([]stream.Extent, error)
}

// View is a partition at one moment.
type View struct {
	Start, End int64 // log start offset and high watermark
	Appended   int64 // running total of the bytes that the owner has made durable
	Now        int64 // Unix milliseconds
	Elapsed    int64 // see stamp.Now
	Steady     int64 // milliseconds on the owner's monotonic clock

	Stable        int64 // last stable offset
	Transactional bool  // the partition has had a transaction marker
	Marked        int64 // Steady when the latest one became durable, or when the partition opened
}

// Limits are the settings that decide what retention deletes.
type Limits struct {
	Ms, Bytes int64 // retention.ms and retention.bytes; negative is unlimited
	// FromArrival says that the timestamps are those of brokers, so a record's age is the time since it arrived.
	FromArrival bool
	// AheadMaxMs is how far ahead of the clock a timestamp may be. One beyond that counts from its arrival too.
	AheadMaxMs int64
}

// Tracker works out how far retention may trim one partition. Every record below Target is outside the current limits.
//
// The work is split so that most checks cost no I/O. The broker's retention task calls Advance under the partition's
// lock, and has Scan read the log, without that lock, only for the partitions that are due. A Tracker has no lock of
// its own, so these calls must not overlap.
type Tracker struct {
	age  ageLimit
	size sizeLimit
	hold transactionHold
}

// NewTracker returns a tracker that knows nothing of its partition yet.
func NewTracker(l Limits) *Tracker {
	t := &Tracker{size: newSizeLimit(l.Bytes)}
	t.age.setLimits(l, 0)
	return t
}

// SetLimits replaces the limits; Advance must follow. The Tracker forgets only the conclusions that the new limits do
// not support. It keeps how long records have waited, or frequent changes would keep them forever.
// start is the log start offset.
func (t *Tracker) SetLimits(l Limits, start int64) {
	t.age.setLimits(l, start)
	if l.Bytes == t.size.bytes {
		return
	}
	if t.size.target > start && (l.Bytes > t.size.bytes || l.Bytes < 0) { // the scan by age has skipped what may stay now
		t.age.unstamped = nil
		t.age.rescan()
	}
	t.size = newSizeLimit(l.Bytes)
}

// Target is the offset below which every record is outside the limits. Only SetLimits can lower it.
func (t *Tracker) Target() int64 { return max(min(t.age.target, t.hold.released), t.size.target) }

// AwaitsReaders reports whether expired records are kept for the consumers of a transaction that has ended. A later
// Advance then raises the target although nothing is appended.
func (t *Tracker) AwaitsReaders() bool { return t.age.target > t.Target() && t.hold.holds() }

// Advance raises the target from memory alone, and reports whether Scan could raise it further.
func (t *Tracker) Advance(v View) (scan bool) {
	t.hold.advance(v, t.age.ms)
	return t.age.advance(v) || t.size.due(v)
}

// Scan raises the target by reading the log. It blocks. The target remains valid after an error.
func (t *Tracker) Scan(sc *host.Scope, log Log, v View) (err error) {
	if t.size.due(v) {
		err = t.size.scan(sc, log, v)
	}
	v.Start = max(v.Start, t.size.target)
	if t.age.advance(v) {
		err = errors.Join(err, t.age.scan(sc, log, v))
	}
	return err
}

// Blocker returns the timestamp that must expire before retention.ms deletes more, or -1 if none is known.
func (t *Tracker) Blocker() int64 {
	if len(t.age.upcoming) == 0 {
		return -1
	}
	return t.age.upcoming[0].timestamp
}

// TimestampAt returns the timestamp that must expire before retention.ms deletes the record at offset, or 0 if that is
// not known.
func (t *Tracker) TimestampAt(offset int64) int64 {
	if offset != t.age.target || len(t.age.unstamped) > 0 || len(t.age.upcoming) == 0 {
		return 0
	}
	return t.age.upcoming[0].first
}

// NextExpiry returns the Unix milliseconds from which Advance can raise the target although nothing is appended or
// trimmed, or math.MaxInt64. It is valid after an Advance that asked for no scan, unless AwaitsReaders.
func (t *Tracker) NextExpiry(v View) int64 {
	oldest := int64(math.MaxInt64)
	if len(t.age.upcoming) > 0 {
		oldest = t.age.upcoming[0].timestamp
	}
	for _, s := range []schedule{t.age.unstamped, t.age.arrivals} {
		if len(s) > 0 {
			oldest = min(oldest, v.Now-(v.Elapsed-s[0].timestamp))
		}
	}
	if t.age.ms < 0 || oldest >= math.MaxInt64-t.age.ms {
		return math.MaxInt64
	}
	return oldest + t.age.ms + 1
}
