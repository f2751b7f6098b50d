package timeline

import (
	"fmt"
	"strings"
	"time"
)

// Shorten cuts a text to about limit bytes, and marks the cut.
func Shorten(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "") + " …"
}

// Seconds prints a time of a chart as its steps do.
func Seconds(t time.Duration) string { return fmt.Sprintf("%.4f s", t.Seconds()) }

// Length prints a duration with about three digits.
func Length(d time.Duration) string {
	unit := time.Nanosecond
	for d.Abs()/unit >= 1000 {
		unit *= 10
	}
	return d.Round(unit).String()
}

// Offsets prints the offsets from first up to, and without, end.
func Offsets(first, end int64) string {
	if end-first <= 1 {
		return fmt.Sprint("offset ", first)
	}
	return fmt.Sprintf("offsets %d to %d", first, end-1)
}

// List joins words as a sentence does.
func List(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " and " + words[len(words)-1]
}

// RecordList prints a few records, or the first and the last of many.
func RecordList(names []string) string {
	switch n := len(names); {
	case n == 0:
		return "no record"
	case n == 1:
		return "record " + names[0]
	case n <= 3:
		return "records " + List(names)
	default:
		return fmt.Sprintf("%d records (%s … %s)", n, names[0], names[n-1])
	}
}
