package main

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weirmq/weir/jepsen/clients/internal/kafkaapp"
)

type outcome uint8

const (
	pending outcome = iota
	acknowledged
	failed
)

// progress is the acknowledgements of one partition, or its deliveries to one group.
type progress struct {
	times []time.Time // when next rose, so a repeated record is no progress
	next  int         // one more than the highest sequence number
}

func (p *progress) note(sequence int, now time.Time) {
	if sequence >= p.next {
		p.next = sequence + 1
		p.times = append(p.times, now)
	}
}

// history is what the clients of one partition have reported.
type history struct {
	issued     []time.Time // by sequence number
	outcomes   []outcome   // likewise
	acks       progress
	deliveries [places]progress // by the place of the group's coordinator
	delivered  [places][]kafkaapp.Stored
}

// reached reports whether p includes a record that was issued after a time.
func (h *history) reached(p progress, after time.Time) bool {
	return p.next > 0 && p.next <= len(h.issued) && h.issued[p.next-1].After(after)
}

// ledger collects the histories of one topic while its clients run.
type ledger struct {
	mu        sync.Mutex
	histories [partitions]history
}

// issue numbers the next record of a partition.
func (l *ledger) issue(partition, size int, at time.Time) kafkaapp.Record {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := &l.histories[partition]
	h.issued = append(h.issued, at)
	h.outcomes = append(h.outcomes, pending)
	return kafkaapp.Record{Partition: partition, Sequence: len(h.issued) - 1, Size: size}
}

func (l *ledger) settle(r kafkaapp.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := &l.histories[r.Partition]
	if err != nil {
		h.outcomes[r.Sequence] = failed
		return
	}
	h.outcomes[r.Sequence] = acknowledged
	h.acks.note(r.Sequence, time.Now())
}

func (l *ledger) deliver(group place, r kafkaapp.Stored) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := &l.histories[r.Partition]
	h.delivered[group] = append(h.delivered[group], r)
	h.deliveries[group].note(r.Sequence, time.Now())
}

// snapshot returns histories that no longer change. The slices that it shares are only ever appended to.
func (l *ledger) snapshot() [partitions]history {
	l.mu.Lock()
	defer l.mu.Unlock()
	histories := l.histories
	for i := range histories {
		histories[i].outcomes = slices.Clone(histories[i].outcomes)
	}
	return histories
}

// checkFlow requires that each partition has acknowledged and delivered a record that was issued after a time.
func (l *ledger) checkFlow(after time.Time) error {
	for partition, h := range l.snapshot() {
		if !h.reached(h.acks, after) {
			return fmt.Errorf("the producer is behind on partition %d", partition)
		}
		for group := range places {
			if !h.reached(h.deliveries[group], after) {
				return fmt.Errorf("the group of the %s coordinator is behind on partition %d", group, partition)
			}
		}
	}
	return nil
}

// hasPending reports whether a record that was issued before a time has no outcome yet.
func (l *ledger) hasPending(before time.Time) bool {
	for _, h := range l.snapshot() {
		if oldest := slices.Index(h.outcomes, pending); oldest >= 0 && h.issued[oldest].Before(before) {
			return true
		}
	}
	return false
}

// drained reports whether every send has ended, and both groups have the last acknowledged records.
func (l *ledger) drained() bool {
	for _, h := range l.snapshot() {
		delivered := min(h.deliveries[onLost].next, h.deliveries[onSurvivor].next)
		if slices.Contains(h.outcomes, pending) || delivered < h.acks.next {
			return false
		}
	}
	return true
}

// firstOffset returns the offset of the first record of partition 0 that a group got of those issued after a time.
func (l *ledger) firstOffset(group place, after time.Time) int64 {
	h := l.snapshot()[0]
	for _, r := range h.delivered[group] {
		if h.reached(progress{next: r.Sequence + 1}, after) {
			return r.Offset
		}
	}
	return math.MaxInt64 // no commit reaches it
}
