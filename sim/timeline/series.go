package timeline

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// shortestGap is the wait for an acknowledgement from which a partition has a gap. A write to an object WAL takes a
// fraction of it.
const shortestGap = 500 * time.Millisecond

// AddGaps adds the periods in which some producer waited for the lane's partition, and the partition acknowledged
// nothing. A partition for which nobody waits has no gap. The lane must have its acknowledgements.
func (l *Lane) AddGaps(waits []Period) {
	var acks []time.Duration
	for i := range l.Items {
		if l.Items[i].Style == Ack {
			acks = append(acks, l.Items[i].From)
		}
	}
	slices.Sort(acks)
	for _, wait := range merge(waits) {
		first, _ := slices.BinarySearch(acks, wait.From)
		last, _ := slices.BinarySearch(acks, wait.To)
		from := wait.From
		for _, to := range append(acks[first:last:last], wait.To) {
			if to-from >= shortestGap {
				text := fmt.Sprintf("%s acknowledges no write for %s", l.Name, Length(to-from))
				l.Add(Item{From: from, To: to, Style: Gap, Text: text})
			}
			from = to
		}
	}
}

// merge sorts periods, and joins those that touch.
func merge(periods []Period) (merged []Period) {
	slices.SortFunc(periods, func(a, b Period) int { return cmp.Compare(a.From, b.From) })
	for _, p := range periods {
		if last := len(merged) - 1; last >= 0 && p.From <= merged[last].To {
			merged[last].To = max(merged[last].To, p.To)
		} else {
			merged = append(merged, p)
		}
	}
	return merged
}

// Sum turns changes of a quantity into the points of a Level.
func Sum(changes []Point) (points []Point) {
	slices.SortStableFunc(changes, func(a, b Point) int { return cmp.Compare(a.At, b.At) })
	var total int64
	for i, change := range changes {
		total += change.Value
		if i+1 == len(changes) || changes[i+1].At != change.At {
			points = append(points, Point{change.At, total})
		}
	}
	return points
}
