package rules

import "time"

// SecondsLeft extrapolates when a lag that was earlier some time ago reaches zero. It fails unless the lag is falling.
func SecondsLeft(earlier, lag int64, elapsed time.Duration) (float64, bool) {
	if lag == 0 || lag >= earlier {
		return 0, lag == 0
	}
	return elapsed.Seconds() * float64(lag) / float64(earlier-lag), true
}

// Sample describes the records at the end of a copy.
type Sample struct {
	Timestamp      int64 // Unix milliseconds; not positive if the records have none
	BytesPerOffset float64
}

// Sample describes c, which must not be empty.
func (c Chunk) Sample() Sample {
	return Sample{Timestamp: c.Newest, BytesPerOffset: float64(len(c.Data)) / float64(c.To-c.From)}
}

// Retention holds a topic's retention.ms and retention.bytes. A negative value is no limit.
type Retention struct{ Millis, Bytes int64 }

// Cutoff returns the timestamp below which records have expired, or will before their readers have started again: in a
// tenth of the limit, or an hour. It is not positive if there is none.
func (r Retention) Cutoff(now time.Time) int64 {
	if r.Millis < 0 {
		return 0
	}
	return now.UnixMilli() - r.Millis + min(r.Millis/10, time.Hour.Milliseconds())
}

// SafeBytes returns a size that leaves room under the limit, for new records and for the error of an estimate.
func (r Retention) SafeBytes() int64 { return r.Bytes - r.Bytes/10 }

// SecondsUntilOvertaken estimates how long the copy of a partition could stand still before the source may delete its
// next record. The source gains growth offsets a second. It deletes whole segments, and so usually takes longer.
func (r Retention) SecondsUntilOvertaken(next Sample, lag int64, growth float64, now time.Time) (float64, bool) {
	var seconds float64
	byAge := r.Millis >= 0 && next.Timestamp > 0
	if byAge {
		seconds = (float64(r.Millis) + float64(next.Timestamp-now.UnixMilli())) / 1000
	}
	bySize := r.Bytes >= 0 && growth > 0 && next.BytesPerOffset > 0
	if bySize {
		untilFull := (float64(r.Bytes)/next.BytesPerOffset - float64(lag)) / growth
		if !byAge || untilFull < seconds {
			seconds = untilFull
		}
	}
	return max(seconds, 0), byAge || bySize
}
