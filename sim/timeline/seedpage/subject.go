package seedpage

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/timeline"
)

var (
	valuePattern     = regexp.MustCompile(`\bc(\d+)#(\d+)\b`)
	offsetPattern    = regexp.MustCompile(`\boffsets? (\d+)`)
	partitionPattern = regexp.MustCompile(`([\w.-]+)(?:/| partition )(\d+)`)
	wordPattern      = regexp.MustCompile(`[\w-]+`)
)

// subject is what a failure is about. Any of its parts may be missing.
type subject struct {
	record    check.Value
	partition string
	ops       []int // of the history
	times     []time.Duration
	words     []string // among which are the names of nodes and groups
}

func (s *subject) recordName() string {
	if s.record == 0 {
		return ""
	}
	return s.record.String()
}

// subjectOf reads a checker's message. v is nil unless the checker judged the history.
func (d *drawing) subjectOf(message string, v *check.Violation) *subject {
	message = eventPrefix.ReplaceAllString(message, "")
	s := &subject{words: wordPattern.FindAllString(message, -1)}
	for _, match := range rawTime.FindAllStringSubmatch(message, -1) {
		s.times = append(s.times, time.Duration(number(match[2])))
	}
	for _, match := range partitionPattern.FindAllStringSubmatch(message, -1) {
		name := match[1] + "/" + match[2]
		isPartition := func(l *timeline.Lane) bool { return l.Group == timeline.Partitions && l.Name == name }
		if s.partition == "" && slices.ContainsFunc(d.chart.Lanes, isPartition) {
			s.partition = name
		}
	}
	if v != nil {
		s.ops = v.Ops
	}
	if match := valuePattern.FindStringSubmatch(message); match != nil {
		s.record = check.ValueOf(int32(number(match[1])), uint32(number(match[2])))
	} else if match := offsetPattern.FindStringSubmatch(message); match != nil && len(s.ops) == 0 {
		if values := d.valuesAt(s.partition, number(match[1]), number(match[1])+1); len(values) > 0 {
			s.record = values[0]
		}
	}
	if place := d.trace(s.record).place; place != nil && s.partition == "" {
		s.partition = place.Partition.String()
	}
	return s
}

// number parses digits. Too many give the highest number, which names nothing.
func number(digits string) int64 {
	n, _ := strconv.ParseInt(digits, 10, 64)
	return n
}

// involve marks the operations, the acknowledgements and the record that a failure names.
func (d *drawing) involve(s *subject) {
	for i, ref := range d.opItems {
		op := &d.history.Ops[i]
		isAtNamedTime := slices.Contains(s.times, time.Duration(op.Return)) && partitionOf(op) == s.partition
		if isAtNamedTime && op.Kind == check.Produce && s.record == 0 && len(op.Values) > 0 {
			s.record = op.Values[len(op.Values)-1]
		}
		if isAtNamedTime || slices.Contains(s.ops, i) {
			ref.lane.Items[ref.index].Role = timeline.Involved
		}
	}
	if s.record != 0 {
		d.chart.InvolveRecord(s.recordName())
	}
	seal, isSealedOut := d.sealWithout(d.trace(s.record))
	isVague := len(s.ops) == 0 && s.record == 0
	for lane, item := range d.chart.Items {
		var isInvolved bool
		switch item.Style {
		case timeline.Event:
			isInvolved = isSealedOut && lane.Name == s.partition && item.From == seal.At
		case timeline.Leaderless: // a partition that is still out of service explains a stall
			isInvolved = isVague && lane.Name == s.partition && item.To == d.chart.Whole.To
		}
		if isInvolved {
			item.Role = timeline.Involved
		}
	}
	if isVague && s.partition == "" {
		d.involveLastNotes()
	}
}

// involveLastNotes explains a failure without a record by the last events of the sessions and keys that it names.
func (d *drawing) involveLastNotes() {
	const last = 8
	var notes []*timeline.Item
	for _, item := range d.chart.Items {
		if item.Style == timeline.Note && item.Role == timeline.Context {
			item.Role = timeline.Unrelated
			notes = append(notes, item)
		}
	}
	slices.SortStableFunc(notes, func(a, b *timeline.Item) int { return cmp.Compare(a.From, b.From) })
	for _, item := range notes[max(0, len(notes)-last):] {
		item.Role = timeline.Involved
	}
}

// nodesOf returns the nodes that a failure names, that handled its record, or that led its partition during the
// involved items. It returns nil if there are none.
func (d *drawing) nodesOf(s *subject) (nodes []string) {
	since := d.result.At.Sub(0)
	until := since
	if len(s.ops) > 0 { // the history is judged long after its operations
		until = 0
	}
	for lane, item := range d.chart.Items {
		if item.Role == timeline.Involved {
			since = min(since, item.From)
			until = max(until, item.To)
		}
		if item.Style == timeline.Running && slices.Contains(s.words, lane.Name) {
			nodes = append(nodes, lane.Name)
		}
	}
	for lane, item := range d.chart.Items {
		if item.Style == timeline.Leader && lane.Name == s.partition && item.To >= since && item.From <= until {
			nodes = append(nodes, item.Label)
		}
	}
	t := d.trace(s.record)
	if t.write != nil {
		nodes = append(nodes, t.write.Node)
	}
	if t.ack != nil && t.ack.Node != "" {
		nodes = append(nodes, t.ack.Node)
	}
	return nodes
}

// markContext marks what has happened to the failure's partition and to its nodes; nil means all nodes.
func (d *drawing) markContext(s *subject, nodes []string) {
	// Notes match a message by single words, such as a topic's name. They explain nothing about the history's clients.
	isOfHistory := slices.ContainsFunc(d.history.Ops, func(op check.Op) bool {
		return partitionOf(&op) == s.partition
	})
	for lane, item := range d.chart.Items {
		var isContext bool
		switch item.Style {
		case timeline.Note:
			if isOfHistory && item.Role == timeline.Context {
				item.Role = timeline.Unrelated
			}
		case timeline.Leader, timeline.Leaderless:
			isContext = lane.Name == s.partition
		case timeline.Event, timeline.Death:
			isContext = lane.Name == s.partition ||
				lane.Group == timeline.Nodes && (nodes == nil || slices.Contains(nodes, lane.Name))
		}
		if isContext && item.Role == timeline.Unrelated {
			item.Role = timeline.Context
		}
	}
}
