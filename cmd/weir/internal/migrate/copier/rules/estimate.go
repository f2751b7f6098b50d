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
