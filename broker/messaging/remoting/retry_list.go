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
	"github.com/weirmq/weir/broker/messaging/remoting/roster"
	"github.com/weirmq/weir/internal/host"
)

// A retry is the copy of a message that a consumer has sent back to get it again later (see retry_pending.go). If a
// broker fails to store that copy, it writes the message's offset into the queue's list of failed retries. The group's
// coordinator stores the list in the metadata of the committed offset, so the list outlasts the broker.
//
// A write of the list is a compare-and-swap: it names the text that it expects to replace. If the coordinator has
// another text, the broker takes over that list, which means that it adds the entries to its own pending retries, and
// writes again. So no broker drops an entry that it has not seen.
//
// The list has entries OFFSET/DELAY-LEVEL/MOST-RETRIES, separated by commas. It may end in the overflow entry OFFSET+,
// which stands for all unlisted retries from that offset on. docs/internals/format/rocketmq.md specifies the format.

const (
	// listedMax is the most entries in a list, besides the overflow entry. It keeps the list within the default
	// offset.metadata.max.bytes of 4,096.
	listedMax = 100
	// offeredMax is how many of its own lists a broker remembers for a queue. That is more than the number of writes that
	// are in progress or have an unknown outcome.
	offeredMax = 16
)

// storedList is what this broker knows of the list that the coordinator stores for a queue.
type storedList struct {
	text    string     // the list as this broker last read or wrote it
	offered [][32]byte // the digests of the latest lists that this broker has tried to write
	usedAt  host.Time  // sweep forgets the list pendingIdleMax after this time
}

// listChange returns the change to the stored list that must go with the next write of the queue's offset. The new list
// has the retries that have failed, except those that the stored offset has passed. isStored reports that the stored
// list has all of them already. listChange also remembers the new list, so that takeOver recognises it.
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

// rememberList records text as the queue's stored list, and marks the failed retries in it as listed. p.mu is held.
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

// isAmong reports whether a list covers r, by an entry with r's offset or by an overflow entry at or below that offset.
// If r is itself an overflow, only an overflow entry covers it.
func (r *retry) isAmong(entries []*retry) bool {
	return slices.ContainsFunc(entries, func(entry *retry) bool {
		if entry.state == retryOverflowed {
			return entry.offset <= r.offset
		}
		return entry.offset == r.offset && r.state != retryOverflowed
	})
}

// takeOver brings the retries of a queue up to date with the list and the offset that the coordinator has stored. It
// applies both under one lock. Otherwise a commit could be limited by a retry that the stored offset has passed, and
// would move the offset back.
func (p *pendingRetries) takeOver(q queueName, stored roster.Progress, memory clientmem.Share, now host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	known := p.lists[q]
	// Adopt the list only if it has changed and this broker has not written it. A list from this broker has nothing new,
	// and adopting its overflow entry would hold the offset back for retries that the broker tracks one by one.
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

// formatRetries returns the text of a list. It sorts retries in place by offset, and ends the text with an overflow
// entry if any retry is left out.
func formatRetries(retries []*retry) string {
	slices.SortStableFunc(retries, func(a, b *retry) int { return cmp.Compare(a.offset, b.offset) })
	var entries []string
	unlistedFrom := int64(math.MaxInt64)
	for _, r := range retries {
		if r.state == retryOverflowed || len(entries) == listedMax {
			unlistedFrom = min(unlistedFrom, r.offset)
			continue
		}
		// Clamping keeps an entry short and loses nothing: levels above 99 all mean the longest delay, and negative ones all
		// mean a dead letter.
		level := min(max(r.level, -1), 99)
		limit := min(max(r.limit, 0), math.MaxInt32)
		entries = append(entries, fmt.Sprintf("%d/%d/%d", r.offset, level, limit))
	}
	if unlistedFrom != math.MaxInt64 {
		entries = append(entries, decimal(unlistedFrom)+"+")
	}
	return strings.Join(entries, ",")
}

// parseRetries returns the entries of a list. It skips malformed ones, because a Kafka client of the same group may
// commit any metadata. It takes up to listedMax+1 entries, since the last may be the overflow entry.
func parseRetries(text string) (retries []*retry) {
	for entry := range strings.SplitSeq(text, ",") {
		if r := parseRetry(entry); r != nil && len(retries) <= listedMax {
			retries = append(retries, r)
		}
	}
	return retries
}

// parseRetry parses OFFSET/DELAY-LEVEL/MOST-RETRIES or OFFSET+. It returns nil for any other text.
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
