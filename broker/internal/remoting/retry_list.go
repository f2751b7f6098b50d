package remoting

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/remoting/roster"
	"github.com/weirmq/weir/host"
)

// The failed retries of a queue are stored beside the group's offset, so that they outlast the broker that saw them
// fail. A broker replaces the stored list only if it has taken over all of it. docs/format/rocketmq.md has the text.

const (
	// listedMax keeps a list within the default offset.metadata.max.bytes of 4,096.
	listedMax = 100
	// offeredMax is more than the writes of a queue's list that are in progress, or whose outcome is unknown.
	offeredMax = 16
)

// storedList is what this broker knows of the list of a queue.
type storedList struct {
	text    string     // when this broker last read or wrote it
	offered [][32]byte // the digests of the latest lists that this broker has tried to write
	usedAt  host.Time
}

// listChange returns what a write of the queue's offset must do to the stored list. isStored reports that the list
// has all failures already.
func (p *pendingRetries) listChange(q queueName, now host.Time) (change roster.RetryChange, isStored bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var failed []*retry
	isStored = true
	for _, r := range p.groups[q.group] {
		if r.queue == q && r.hasFailed && !r.passed {
			failed = append(failed, r)
			isStored = isStored && r.listed
		}
	}
	list := p.lists[q]
	change = roster.RetryChange{From: list.text, To: formatRetries(failed)}
	if change.From == "" && change.To == "" {
		return change, true
	}
	if digest := sha256.Sum256([]byte(change.To)); change.To != "" && !slices.Contains(list.offered, digest) {
		list.offered = append(list.offered[max(len(list.offered)+1-offeredMax, 0):], digest)
	}
	list.usedAt = now
	p.lists[q] = list
	return change, isStored
}

// listWritten notes that the coordinator has stored a list from listChange.
func (p *pendingRetries) listWritten(q queueName, text string, now host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rememberList(q, text, now)
}

func (p *pendingRetries) rememberList(q queueName, text string, now host.Time) {
	entries, hasFailures := parseRetries(text), false
	for _, r := range p.groups[q.group] {
		if r.queue == q && r.hasFailed {
			hasFailures = true
			r.listed = r.listed || r.isAmong(entries)
		}
	}
	if text == "" && !hasFailures {
		delete(p.lists, q)
	} else {
		p.lists[q] = storedList{text: text, offered: p.lists[q].offered, usedAt: now}
	}
}

// isAmong reports whether the entries of a list stand for a retry.
func (r *retry) isAmong(entries []*retry) bool {
	return slices.ContainsFunc(entries, func(entry *retry) bool {
		if entry.state == retryOverflowed {
			return entry.offset <= r.offset
		}
		return entry.offset == r.offset && r.state != retryOverflowed
	})
}

// takeOver brings the retries of a queue up to date with what the coordinator has stored. It is one step, so that no
// commit is limited by a retry that the stored offset has passed.
func (p *pendingRetries) takeOver(q queueName, stored roster.Progress, memory clientmem.Share, now host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.lists[q]
	// A list of this broker's own has nothing new, and its last entry would hold the offset for retries that are known.
	if stored.Retries != known.text && !slices.Contains(known.offered, sha256.Sum256([]byte(stored.Retries))) {
		p.adopt(q, parseRetries(stored.Retries), memory, now)
	}
	p.rememberList(q, stored.Retries, now)
	p.notePassed(q, stored.Offset)
}

// adopt adds the entries of a list that another broker has stored. It drops the retries that were listed before and are
// missing now, because that broker has finished them or a reset has ended them. p.mu is held.
func (p *pendingRetries) adopt(q queueName, entries []*retry, memory clientmem.Share, now host.Time) {
	p.remove(q.group, func(r *retry) bool {
		hasLeft := r.queue == q && r.listed && r.state != retryRunning && !r.isAmong(entries)
		if hasLeft {
			// The list may be older than this broker's last write, which must then bring the retry back.
			delete(p.lists, q)
		}
		return hasLeft
	})
	for _, r := range entries {
		r.queue = q
		r.memory = memory
		r.usedAt = now
		isKnown := func(other *retry) bool { return r.isRepeatedBy(other) && other.hasFailed }
		if r.state == retryOverflowed {
			p.overflow(r)
		} else if !slices.ContainsFunc(p.groups[q.group], isKnown) {
			p.keepFailed(r)
		}
	}
}

// formatRetries lists the retries in the order of their offsets. One last entry stands for all that it leaves out.
func formatRetries(retries []*retry) string {
	slices.SortStableFunc(retries, func(a, b *retry) int { return cmp.Compare(a.offset, b.offset) })
	var entries []string
	unlistedFrom := int64(math.MaxInt64)
	for _, r := range retries {
		if r.state == retryOverflowed || len(entries) == listedMax {
			unlistedFrom = min(unlistedFrom, r.offset)
			continue
		}
		// Larger levels all mean the longest delay, and smaller ones a dead letter.
		level := min(max(r.level, -1), 99)
		limit := min(max(r.limit, 0), math.MaxInt32)
		entries = append(entries, fmt.Sprintf("%d/%d/%d", r.offset, level, limit))
	}
	if unlistedFrom != math.MaxInt64 {
		entries = append(entries, decimal(unlistedFrom)+"+")
	}
	return strings.Join(entries, ",")
}

// parseRetries skips what is not an entry, because a Kafka client of the same group may commit any metadata.
func parseRetries(text string) (retries []*retry) {
	for entry := range strings.SplitSeq(text, ",") {
		if r := parseRetry(entry); r != nil && len(retries) <= listedMax {
			retries = append(retries, r)
		}
	}
	return retries
}

func parseRetry(entry string) *retry {
	entry, overflowed := strings.CutSuffix(entry, "+")
	var numbers []int64
	for field := range strings.SplitSeq(entry, "/") {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return nil
		}
		numbers = append(numbers, n)
	}
	r := &retry{offset: numbers[0], exact: true, pulled: true, hasFailed: true}
	switch {
	case r.offset < 0:
		return nil
	case overflowed && len(numbers) == 1:
		r.state = retryOverflowed
	case !overflowed && len(numbers) == 3:
		r.state = retryFailed
		r.level = numbers[1]
		r.limit = numbers[2]
	default:
		return nil
	}
	return r
}
