package run

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/internal/story"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// focusLead is how long before the first marked operation a fault is still shown.
	focusLead = 5 * time.Second
	// focusOpsMax bounds the marked operations that are repeated. The last ones are closest to the failure.
	focusOpsMax = 60
	// briefFaultsListed is up to how many faults that happen at a rate are listed rather than counted.
	briefFaultsListed = 10
)

// lineKind says how a Line is treated in the part of a story that concerns the failure.
type lineKind int

const (
	majorEvent lineKind = iota // a start, a death, a strike, a fault that lasts, or the verdict
	briefFault
	operation
)

// featureLines returns what the clients of transactions and features did.
func featureLines(r *workload.Result, subject story.Subject) (lines []Line) {
	events := slices.Clone(r.Transcript)
	if r.History != nil {
		events = append(events, story.FromHistory(r.History)...)
	}
	for i := range events {
		e := &events[i]
		lines = append(lines, Line{At: e.At, Node: e.Source, Event: e.Text, Mark: subject.Concerns(e), kind: operation})
	}
	return lines
}

// focus returns the marked operations and the faults since the first of them, or nil if they are most of the story.
func (s Story) focus() (lines []Line) {
	var marked []host.Time
	for _, l := range s.Lines {
		if l.Mark && l.kind == operation {
			marked = append(marked, l.At)
		}
	}
	if len(marked) == 0 {
		return nil
	}
	first := marked[max(0, len(marked)-focusOpsMax)]
	brief, briefs := map[string]int{}, 0
	for _, l := range s.Lines {
		if l.kind == operation && (!l.Mark || l.At < first) || max(l.At, l.until) < first.Add(-focusLead) {
			continue
		}
		lines = append(lines, l)
		if l.kind == briefFault {
			brief[strings.TrimSuffix(strings.Fields(l.Event)[0], ",")]++
			briefs++
		}
	}
	if briefs > briefFaultsListed {
		lines = slices.DeleteFunc(lines, func(l Line) bool { return l.kind == briefFault })
		lines = slices.Insert(lines, 0, Line{At: lines[0].At, Node: "from now on", Event: countsOf(brief)})
	}
	if len(lines) > len(s.Lines)/2 {
		return nil
	}
	return lines
}

func countsOf(faults map[string]int) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(faults)) {
		parts = append(parts, fmt.Sprintf("%d of %s", faults[name], name))
	}
	return strings.Join(parts, ", ")
}
