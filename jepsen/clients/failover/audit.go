package main

import (
	"time"

	"github.com/weirmq/weir/jepsen/clients/internal/kafkaapp"
)

// window holds the times of a run: the event, the new leaders, and the end of the load.
type window struct{ event, ready, end time.Time }

// gap is the longest time for which any of some partitions made no progress.
type gap struct {
	Longest time.Duration
	Open    bool // a partition had not resumed when the run ended
}

func (g *gap) add(h *history, p progress, w window) {
	previous := w.event
	for _, at := range p.times {
		if at.After(w.event) && at.Before(w.end) {
			g.Longest = max(g.Longest, at.Sub(previous))
			previous = at
		}
	}
	last := w.end.Sub(previous)
	g.Longest = max(g.Longest, last)
	g.Open = g.Open || last > currentWithin || !h.reached(p, w.ready)
}

// writeFaults compares a producer's reports with the log. Each field counts records.
type writeFaults struct {
	Lost       int // acknowledged, and not in the log
	Failed     int // the producer reported an error
	Pending    int // the producer had reported nothing when the run ended
	Duplicated int // further copies in the log
	Reordered  int // first stored behind a record that was sent later
}

func (f *writeFaults) add(outcomes []outcome, log []kafkaapp.Stored) {
	stored := map[int]bool{}
	highest := -1
	for _, r := range log {
		if stored[r.Sequence] {
			f.Duplicated++
		} else if r.Sequence < highest {
			f.Reordered++
		}
		stored[r.Sequence] = true
		highest = max(highest, r.Sequence)
	}
	for sequence, o := range outcomes {
		switch {
		case o == pending:
			f.Pending++
		case o == failed:
			f.Failed++
		case !stored[sequence]:
			f.Lost++
		}
	}
}

// readFaults compares a group's deliveries with the log.
type readFaults struct {
	Skipped int // passed over, even if delivered later
	Reread  int // delivered again
	Phantom int // delivered, and not at that offset of the log
}

func (f *readFaults) add(delivered, log []kafkaapp.Stored) {
	indexes := map[kafkaapp.Stored]int{}
	for i, r := range log {
		indexes[r] = i
	}
	seen := make([]bool, len(log))
	next := 0
	for _, r := range delivered {
		i, stored := indexes[r]
		if !stored {
			f.Phantom++
			continue
		}
		if seen[i] {
			f.Reread++
		}
		seen[i] = true
		f.Skipped += max(0, i-next)
		next = max(next, i+1)
	}
}

// findings is what a client saw on the partitions of one place. The arrays go by the place of a group's coordinator.
type findings struct {
	Sent       int
	Acks       gap
	Deliveries [places]gap
	Writes     writeFaults
	Reads      [places]readFaults
}

func audit(histories [partitions]history, logs [partitions][]kafkaapp.Stored, w window) (all [places]findings) {
	for partition, h := range histories {
		f := &all[placeOf(partition)]
		f.Sent += len(h.outcomes)
		f.Acks.add(&h, h.acks, w)
		f.Writes.add(h.outcomes, logs[partition])
		for group := range places {
			f.Deliveries[group].add(&h, h.deliveries[group], w)
			f.Reads[group].add(h.delivered[group], logs[partition])
		}
	}
	return all
}
