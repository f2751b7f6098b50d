package rules

import (
	"bytes"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/batch"
)

// Record is a committed record.
type Record struct {
	batch.Record
	AppendTime bool // a broker has set the timestamp
	Producer   int64
}

// Log yields the committed records in a range of a partition. If reading fails it ends early, and its owner must then
// discard whatever was concluded from it.
type Log interface {
	// Next returns the next record, which is valid until the next call, or nil at the end.
	Next() *Record
	// Start returns an offset below which retention has deleted the records. It may rise during a call of Next.
	Start() int64
}

// DifferencesMax is how many differences Compare looks for.
const DifferencesMax = 10

// Difference is an offset at which a copy and its source disagree. What never quotes the records.
type Difference struct {
	Offset int64
	What   string
}

// Comparison is the result of Compare.
type Comparison struct {
	Equal         int64
	CompactedAway int64 // records that only one side still has
	Differences   []Difference
}

// Compaction says which sides may have compacted their log since it was copied.
type Compaction struct{ Source, Copy bool }

// Compare reads the same range of a source and its copy.
func Compare(source, copied Log, compaction Compaction) Comparison {
	return CompareReturned(source, copied, compaction, math.MaxInt64)
}

// CompareReturned is Compare for a source that got its records from the copy from offset returned on. It may have given
// those new append times.
func CompareReturned(source, copied Log, compaction Compaction, returned int64) Comparison {
	var c Comparison
	want, got := source.Next(), copied.Next()
	for (want != nil || got != nil) && len(c.Differences) < DifferencesMax {
		switch {
		case got == nil || want != nil && want.Offset < got.Offset:
			c.missing(want.Offset, copied, compaction.Copy, "weir lacks the record")
			want = source.Next()
		case want == nil || got.Offset < want.Offset:
			c.missing(got.Offset, source, compaction.Source, "the source lacks the record")
			got = copied.Next()
		default:
			c.match(want, got, want.AppendTime && want.Offset >= returned)
			want, got = source.Next(), copied.Next()
		}
	}
	return c
}

func (c *Comparison) missing(offset int64, from Log, compacted bool, what string) {
	switch {
	case offset < from.Start():
	case compacted:
		c.CompactedAway++
	default:
		c.Differences = append(c.Differences, Difference{offset, what})
	}
}

func (c *Comparison) match(want, got *Record, restamped bool) {
	what := contentDifference(want, got)
	if what == "" && !restamped && (want.Timestamp != got.Timestamp || want.AppendTime != got.AppendTime) {
		what = "the timestamps differ"
	}
	if what == "" {
		c.Equal++
		return
	}
	c.Differences = append(c.Differences, Difference{want.Offset, what})
}

func contentDifference(a, b *Record) string {
	sameHeader := func(a, b batch.Header) bool { return a.Key == b.Key && sameBytes(a.Value, b.Value) }
	switch {
	case !sameBytes(a.Key, b.Key):
		return "the keys differ"
	case !sameBytes(a.Value, b.Value):
		return "the values differ"
	case !slices.EqualFunc(a.Headers, b.Headers, sameHeader):
		return "the headers differ"
	}
	return ""
}

// sameBytes tells null from empty, as a tombstone requires.
func sameBytes(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
