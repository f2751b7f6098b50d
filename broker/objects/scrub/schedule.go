package scrub

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/weirmq/weir/controller/metadata"
)

const (
	// continuousEvery is the time between two passes of either kind without a period, and the least between two listings.
	continuousEvery = 30 * time.Second
	// listEvery and listMax find a missing object within an hour: it may vanish just after a listing, and be the last
	// that the next pass looks for.
	listEvery = 20 * time.Minute
	listMax   = 30 * time.Minute
	// The reads of a period are made in at least passesMin passes, at most readEveryMax apart.
	passesMin    = 8
	readEveryMax = time.Hour
	// catchUpPasses is how many passes a broker makes up for when it begins to scrub. Its predecessor may have stopped
	// at the end of the wait for a pass, or in the middle of one.
	catchUpPasses = 2
)

// schedule says when the passes start, and which objects a pass reads. It does no I/O.
//
// Each object has a turn, a point in a cycle of wall-clock time that follows from its ID. A pass reads the objects
// whose turns have come since the previous pass. So the scrub resumes after a restart or a failover without storing
// anything.
type schedule struct {
	period time.Duration // see Config.Period
}

func (s schedule) listEvery() time.Duration {
	return max(continuousEvery, min(s.period/passesMin, listEvery))
}

func (s schedule) readEvery() time.Duration {
	if s.period == 0 {
		return continuousEvery
	}
	return min(s.period/passesMin, readEveryMax)
}

// cycle is the time between two turns of an object. It is shorter than the period, because an object waits for the next
// pass and then for its place in that pass. The turns therefore also drift against the week, so that a server which
// runs only at certain hours does not always miss the same ones.
func (s schedule) cycle() time.Duration { return max(0, s.period-2*s.readEvery()) }

// turns is the span of time (from, to] in which the objects of one pass have their turns.
type turns struct {
	from, to time.Time
	cycle    time.Duration
}

// since returns the turns from the end of the previous pass to now. from is zero if this broker has made none.
func (s schedule) since(from, now time.Time) turns {
	if from.IsZero() {
		from = now.Add(-catchUpPasses * s.readEvery())
	}
	if from.After(now) { // the clock was set back, and the scrub must not wait for it to return
		from = now.Add(-s.readEvery())
	}
	return turns{from: from, to: now, cycle: s.cycle()}
}

func (t turns) include(id metadata.ObjectID) bool {
	length := t.to.Sub(t.from)
	if length >= t.cycle {
		return true
	}
	cycle := uint64(t.cycle)
	turn := spread(id) % cycle
	ago := (uint64(t.to.UnixNano())%cycle + cycle - turn) % cycle
	return ago < uint64(length)
}

// spread maps consecutive IDs to numbers that lie far apart, and does so alike on every broker and in every run.
func spread(id metadata.ObjectID) uint64 {
	key := binary.BigEndian.AppendUint64(nil, uint64(id.Epoch))
	key = binary.BigEndian.AppendUint64(key, id.Seq)
	sum := sha256.Sum256(key)
	return binary.BigEndian.Uint64(sum[:])
}

// readsNeeded returns the requests in one period for a bucket whose objects take so many reads. Every pass also reads
// the header of every manifest.
func (s schedule) readsNeeded(reads, manifests int64) int64 {
	cycles := s.period.Seconds() / s.cycle().Seconds()
	return int64(float64(reads)*cycles) + manifests*int64(s.period/s.readEvery())
}
