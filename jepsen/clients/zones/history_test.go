//go:build integration && kafka

package zones

import (
	"fmt"
	"strings"
	"sync"
)

// A round has two records for each key, so that order matters within a round too.
const keys, roundRecords = 12, 24

// outcome is what a producer was told about a round.
type outcome int

const (
	unknown outcome = iota
	acknowledged
	aborted
)

type round struct {
	outcome outcome
	padding int
	found   map[int]position // by the index in the round
}

// history is what one producer sent, and where its consumer found that.
type history struct {
	name          string
	transactional bool

	mu     sync.Mutex
	rounds []*round
}

func (h *history) value(number, index int) string {
	return fmt.Sprintf("%s/%d/%d/%s", h.name, number, index, strings.Repeat("x", h.rounds[number].padding))
}

func (h *history) next(padding int) (number int, records []record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	number = len(h.rounds)
	h.rounds = append(h.rounds, &round{padding: padding, found: map[int]position{}})
	for i := range roundRecords {
		records = append(records, record{fmt.Sprint("key-", i%keys), h.value(number, i)})
	}
	return number, records
}

func (h *history) end(number int, o outcome) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rounds[number].outcome = o
}

func (h *history) length() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.rounds)
}

// deliver accepts a record again at the same position, because a group resumes from its last commit.
func (h *history) deliver(at position, value string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	var number, index int
	_, err := fmt.Sscanf(value, h.name+"/%d/%d/", &number, &index)
	if err != nil || number >= len(h.rounds) || value != h.value(number, index) {
		return fmt.Errorf("%.50q at %v was never sent", value, at)
	}
	found := h.rounds[number].found
	if first, again := found[index]; again && first != at {
		return fmt.Errorf("%.50q is stored twice, at %v and %v", value, first, at)
	}
	found[index] = at
	return nil
}

// completed returns the acknowledged rounds from a number on that have been consumed whole.
func (h *history) completed(from int) (numbers []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, r := range h.rounds[from:] {
		if r.outcome == acknowledged && len(r.found) == roundRecords {
			numbers = append(numbers, from+i)
		}
	}
	return numbers
}

// verify checks the rounds up to a completed one. That has every key, so nothing before it is still to be consumed.
func (h *history) verify(last int) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	latest := map[int]position{}
	for number, r := range h.rounds[:last+1] {
		switch found := len(r.found); {
		case r.outcome == acknowledged && found < roundRecords:
			return fmt.Errorf("%s: acknowledged round %d has only %v", h.name, number, r.found)
		case r.outcome == aborted && found > 0:
			return fmt.Errorf("%s: aborted round %d was consumed at %v", h.name, number, r.found)
		case h.transactional && found%roundRecords != 0:
			return fmt.Errorf("%s: transaction %d is torn: %v", h.name, number, r.found)
		case r.outcome != acknowledged:
			continue
		}
		for i := range roundRecords {
			at := r.found[i]
			if before, ok := latest[i%keys]; ok && (at.partition != before.partition || at.offset <= before.offset) {
				return fmt.Errorf("%s: record %d of round %d is at %v, its predecessor at %v", h.name, i, number, at, before)
			}
			latest[i%keys] = at
		}
	}
	return nil
}
