package story

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/sim/check"
)

var (
	valuePattern  = regexp.MustCompile(`\bc\d+#\d+\b`)
	offsetPattern = regexp.MustCompile(`\boffset (\d+)`)
)

// Subject is the records, sessions and keys that a failure's message names.
type Subject struct {
	records, words []string
}

// SubjectOfRun returns what the failure of a run is about. Both the verdict and the error may be nil.
func SubjectOfRun(v *check.Verdict, err error) Subject {
	if v != nil && len(v.Violations) > 0 {
		return SubjectOf(v.Violations[0].Text, v.Violations[0].Partition)
	}
	if err == nil {
		return Subject{}
	}
	return SubjectOf(err.Error(), check.Partition{})
}

// SubjectOf reads the first line of a message, because further ones describe the whole system. p is the partition of
// the offsets in it, if that is known.
func SubjectOf(message string, p check.Partition) Subject {
	message, _, _ = strings.Cut(message, "\n")
	s := Subject{records: valuePattern.FindAllString(message, -1)}
	for _, match := range offsetPattern.FindAllStringSubmatch(message, -1) {
		if offset, err := strconv.ParseInt(match[1], 10, 64); err == nil && p != (check.Partition{}) {
			s.records = append(s.records, offsetRecord(p, offset))
		}
	}
	for _, word := range strings.FieldsFunc(message, func(r rune) bool { return strings.ContainsRune(` ,;"(){}[]`, r) }) {
		_, value, _ := strings.Cut(word, ":") // of a struct's field
		s.words = append(s.words, strings.TrimRight(word, ":."), value)
	}
	return s
}

// Concerns reports whether an event has one of the subject's records. An event without records, such as a connection
// or a purge, needs one of its names instead, and so does every event if the subject has no records.
func (s Subject) Concerns(e *Event) bool {
	if len(s.records) > 0 && len(e.records) > 0 {
		return intersect(s.records, e.records)
	}
	return intersect(s.words, e.names)
}

// HasValue reports whether the subject includes one of some values.
func (s Subject) HasValue(values ...check.Value) bool {
	return slices.ContainsFunc(values, func(v check.Value) bool { return slices.Contains(s.records, v.String()) })
}

// HasName reports whether the subject has no records, and one of some names.
func (s Subject) HasName(names ...string) bool {
	return len(s.records) == 0 && intersect(s.words, names)
}

func intersect(a, b []string) bool {
	return slices.ContainsFunc(b, func(x string) bool { return x != "" && slices.Contains(a, x) })
}
