package replica

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/internal/host"
)

// This file shares the compaction task among the partitions that are due. They take turns in the order of their
// streams. The task sleeps only when the pacer lets none of them write.

// Running cleanings may take all the memory for key maps. Each further one then gets half of what is left of a spare
// part, as long as that is at least the least part.
const spareMapShare, leastMapShare = 4, 256

// errNoMapRoom lets health report a large partition that has work but cannot begin.
var errNoMapRoom = errors.New("the compactions of other partitions hold the memory for key maps; raise --memory")

// dueCleaning is a partition that waits for its turn.
type dueCleaning struct {
	p     *Partition
	bytes uint64 // of the partition
}

// findDue begins a pass.
func (t *compactionTask) findDue(sc *host.Scope) {
	woken := t.ps.agendas[compactionAgenda].take(t.ps.h.Wall().UnixMilli())
	t.due = t.candidates(sc, slices.DeleteFunc(woken, t.isRunning))
	for _, c := range t.running {
		c.resting = false
		t.due = append(t.due, dueCleaning{c.p, c.bytes})
	}
	slices.SortStableFunc(t.due, func(a, b dueCleaning) int { return cmp.Compare(a.p.ID, b.p.ID) })
	for _, d := range t.due {
		d.p.wakeTask(compactionAgenda) // the next pass looks at the outcome
	}
	if len(t.due) == 0 {
		t.pacer.Idle()
	}
}

// takeTurns works until no partition is due, or until it is time to look for further ones.
func (t *compactionTask) takeTurns(sc *host.Scope) {
	until := t.ps.h.Now().Add(t.every)
	for len(t.due) > 0 && sc.Err() == nil {
		if t.pacer.Waiting() {
			t.useWait(sc)
		} else {
			t.takeTurn(sc)
		}
		if t.ps.h.Now() >= until {
			return
		}
	}
}

// takeTurn continues the next partition's cleaning, or else starts those of as many partitions as one job takes.
func (t *compactionTask) takeTurn(sc *host.Scope) {
	first := max(slices.IndexFunc(t.due, func(d dueCleaning) bool { return d.p.ID >= t.next }), 0)
	if c := t.runningOf(t.due[first].p); c != nil {
		t.next = c.p.ID + 1
		t.closeScanners(c)
		t.runSteps(sc, c)
		t.served([]*Partition{c.p})
		return
	}
	var parts []*Partition
	for _, d := range t.due[first:] {
		if t.isRunning(d.p) {
			break
		}
		parts = append(parts, d.p)
	}
	reached := parts[:t.runJob(sc, parts)]
	t.next = reached[len(reached)-1].ID + 1
	t.served(reached)
}

// useWait runs a job for the partitions that the pacer exempts from its wait, or sleeps if there are none.
func (t *compactionTask) useWait(sc *host.Scope) {
	t.closeScanners(nil)
	var small []*Partition
	for _, d := range t.due {
		if t.pacer.Exempts(d.bytes) && !t.isRunning(d.p) {
			small = append(small, d.p)
		}
	}
	if len(small) == 0 {
		_ = t.ps.h.Sleep(sc, t.pacer.PollInterval()) // the caller checks sc
		return
	}
	t.served(small[:t.runJob(sc, small)])
}

// served ends the turns of partitions, which are in the order of due. Those with further steps stay due.
func (t *compactionTask) served(parts []*Partition) {
	t.due = slices.DeleteFunc(t.due, func(d dueCleaning) bool {
		if len(parts) == 0 || parts[0] != d.p {
			return false
		}
		parts = parts[1:]
		c := t.runningOf(d.p)
		return c == nil || c.resting
	})
}

func (t *compactionTask) runningOf(p *Partition) *partCleaning {
	i := slices.IndexFunc(t.running, func(c *partCleaning) bool { return c.p == p })
	if i < 0 {
		return nil
	}
	return t.running[i]
}

func (t *compactionTask) isRunning(p *Partition) bool { return t.runningOf(p) != nil }

// closeScanners leaves the block cache to consumers and to the cleaning that has the turn, if any.
func (t *compactionTask) closeScanners(except *partCleaning) {
	for _, c := range t.running {
		if c != except {
			c.scanner.Close()
		}
	}
}

// mapRoom returns the memory for the key map of a new cleaning, and whether that may be one of several steps, which
// keeps its map between its turns.
func (t *compactionTask) mapRoom() (bytes int64, mayKeep bool) {
	total := t.ps.storage.KeyMapBytes()
	free := total
	for _, c := range t.running {
		free -= c.cleaning.Memory()
	}
	bytes = max(free, (free+total/spareMapShare)/2)
	if bytes < total/leastMapShare { // a partition that takes one step keeps no map
		return total / spareMapShare / 2, false
	}
	return bytes, true
}
