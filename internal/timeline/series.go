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

// AddGaps adds the periods in which a producer had sent something to the lane's partition, and the partition
// acknowledged nothing. A partition to which nobody writes has no gap. The lane must have its acknowledgements.
func (l *Lane) AddGaps(sends []time.Duration, end time.Duration) {
	var acks []time.Duration
	for i := range l.Items {
		if l.Items[i].Style == Ack {
			acks = append(acks, l.Items[i].From)
		}
	}
	slices.Sort(acks)
	slices.Sort(sends)
	for _, ack := range append(acks, end) {
		if len(sends) > 0 && ack-sends[0] >= shortestGap {
			text := fmt.Sprintf("%s acknowledges no write for %s", l.Name, Length(ack-sends[0]))
			l.Add(Item{From: sends[0], To: ack, Style: Gap, Text: text})
		}
		answered, _ := slices.BinarySearch(sends, ack)
		sends = sends[answered:]
	}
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
