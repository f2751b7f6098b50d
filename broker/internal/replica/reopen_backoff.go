package replica

import (
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

const (
	// reopenPauseMax is also the longest that a partition stays offline after its repair.
	reopenPauseMax = 15 * time.Second
	// reopenForgetAfter is how long after its pause a partition that has not failed again counts as open. That it is not
	// waiting proves nothing: it may be opening, or the scrubber may be checking its object.
	reopenForgetAfter = 2 * time.Minute
)

// reopenBackoff spaces the attempts to reopen each partition that failed to open, keyed by stream id. Every attempt
// reads the store and may scan a WAL, so a partition that keeps failing must not be retried at full speed.
type reopenBackoff map[uint64]reopenAttempts

type reopenAttempts struct {
	count int
	next  host.Time
}

// admit reports whether a partition may be reopened now, and if so counts the attempt.
func (b reopenBackoff) admit(stream uint64, now host.Time) bool {
	attempts := b[stream]
	if now < attempts.next {
		return false
	}
	attempts.count++
	attempts.next = now.Add(backoff.Exponential{Min: reopenEvery, Max: reopenPauseMax}.Delay(attempts.count))
	b[stream] = attempts
	return true
}

func (b reopenBackoff) forgetOpened(now host.Time) {
	for stream, attempts := range b {
		if now > attempts.next+host.Time(reopenForgetAfter) {
			delete(b, stream)
		}
	}
}
