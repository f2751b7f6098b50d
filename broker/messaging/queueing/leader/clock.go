package leader

import "github.com/weirmq/weir/internal/stamp"

// queueClock keeps a wall clock that was ahead from prolonging the leases, delays and TTLs of a partition queue. A
// message that waits for that clock's error could also hold up all those behind it.
type queueClock struct {
	stamp.Clock
	wall, steady int64        // the latest reading
	future       stamp.Prefix // the records that a clock may have stamped while it was ahead
}

// wall returns the time for pq.state, in Unix milliseconds. If the clock has stepped, it first moves the state's
// deadlines too. So every time that pq.state gets must come from here, or a new deadline would move as well. pq.mu is
// held.
func (pq *partitionQueue) wall() int64 {
	c := &pq.clock
	wall := pq.cluster.Wall()
	steady := pq.cluster.Now().Sub(0).Milliseconds()
	step := wall - (c.wall + steady - c.steady)
	// Without the steps forward, a clock that is wrong for a moment would take its error off every lease.
	if max(step, -step) > stamp.SkewMs {
		pq.state.FollowClock(step, wall)
	}
	if step < -stamp.SkewMs {
		_, end, _ := pq.partition.Bounds() // after an error the partition queue ends
		c.future.Cover(c.Read(wall, steady), end)
	}
	c.wall = wall
	c.steady = steady
	return wall
}

// adoptClock makes the deadlines of a state that was just loaded follow this broker's clock. written is what the clock
// of their writer showed last, or 0. pq.mu is held.
func (pq *partitionQueue) adoptClock(written int64) (now int64) {
	pq.clock.wall = max(written, pq.cluster.Wall()) // a later time is no step: it has passed since the write
	pq.clock.steady = pq.cluster.Now().Sub(0).Milliseconds()
	return pq.wall()
}

// correct returns the time from which the delay or TTL of the record at an offset counts, given the time that it has.
// pq.mu is held.
func (pq *partitionQueue) correct(offset, stamped int64) int64 {
	c := &pq.clock
	if !c.future.Concerns(offset, stamped, c.wall) {
		return stamped
	}
	return c.future.Correct(c.Read(c.wall, c.steady), offset, stamped, pq.seenEnd)
}
