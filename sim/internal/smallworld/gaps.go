package smallworld

import (
	_ "embed" // for the table
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// GapSeed is the seed of the worlds that gaps.txt describes.
	GapSeed = 1
	// gapSlack is how much a gap may grow before the table has to show it.
	gapSlack = 100 * time.Millisecond
)

// gapTable has a line for each setup, with its longest round trip in milliseconds for each kind of event. The bounds of
// service add up worst cases, so a slowdown can hide below them. It cannot hide here. `make gaps` writes the file.
//
//go:embed gaps.txt
var gapTable string

// Gaps are the longest round trips in the worlds of one setup, by the kind of event.
type Gaps map[string]time.Duration

// Add takes in the gap of a world.
func (g Gaps) Add(w World, gap time.Duration) { g[w.event.kind()] = max(g[w.event.kind()], gap) }

// Line returns the setup's line of the table.
func (g Gaps) Line(s Setup) string {
	fields := []string{s.Name()}
	for _, kind := range slices.Sorted(maps.Keys(g)) {
		fields = append(fields, fmt.Sprint(kind, "=", g[kind].Milliseconds()))
	}
	return strings.Join(fields, " ")
}

// kind is the name of an event without the brokers that it hits. All failures of one internal call are of one kind.
func (e event) kind() string {
	switch {
	case e.atCalls:
		return "call"
	case strings.Contains(e.name, "-from-"):
		return "cut-link"
	case e.target == controller:
		return e.name
	}
	return strings.Replace(e.name, "-"+e.target.String(), "", 1)
}

// recordedGap returns an entry of a table.
func recordedGap(table, setup, kind string) (_ time.Duration, found bool) {
	for line := range strings.Lines(table) {
		if !strings.HasPrefix(line, setup+" ") {
			continue
		}
		for field := range strings.FieldsSeq(line) {
			if value, matches := strings.CutPrefix(field, kind+"="); matches {
				ms, err := strconv.Atoi(value)
				return time.Duration(ms) * time.Millisecond, err == nil
			}
		}
	}
	return 0, false
}

// checkGap compares the gap of a world with a table.
func (w World) checkGap(table string, gap time.Duration) error {
	name, kind := w.setup.Name(), w.event.kind()
	switch recorded, found := recordedGap(table, name, kind); {
	case w.setup.Seed != GapSeed:
	case !found:
		return fmt.Errorf("gaps.txt has no entry for %s; add it with: make gaps SETUPS=%s", kind, name)
	case gap.Truncate(time.Millisecond) > recorded+gapSlack:
		return fmt.Errorf("a round trip took %v, and the longest that gaps.txt has for %s is %v; if the slowdown is "+
			"intended, record it with: make gaps SETUPS=%s", gap, kind, recorded, name)
	}
	return nil
}

// longestGap returns the longest round trip of a message after the warm-up.
func (l *ledger) longestGap() (gap time.Duration) {
	for _, m := range l.messages[l.judgedFrom:] {
		gap = max(gap, m.doneAt().Sub(m.sentAt))
	}
	return gap
}
