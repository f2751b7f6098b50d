package remoting

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/remoting/roster"
	"github.com/weirmq/weir/host"
)

// The failed retries of a queue are stored beside the group's offset, so that they outlast the broker that saw them
// fail. A broker replaces the stored list only if it has taken over all of it. docs/format/rocketmq.md has the text.

// listedMax keeps a list within the default offset.metadata.max.bytes of 4,096.
const listedMax = 100

// storedList is the list that a queue had when this broker last read or wrote it.
type storedList struct {
	text   string
	usedAt host.Time
}

// listChange returns what a write of the queue's offset must do to the stored list.
func (p *pendingRetries) listChange(q queueName, partition forward.Partition) roster.RetryChange {
	p.mu.Lock()
	defer p.mu.Unlock()
	var failed []*retry
	for _, r := range p.groups[q.group] {
		if r.queue == q && r.hasFailed {
			failed = append(failed, r)
		}
	}
	return roster.RetryChange{Queue: partition, From: p.lists[q].text, To: formatRetries(failed)}
}

// listWritten notes that the coordinator has stored a list from listChange.
func (p *pendingRetries) listWritten(q queueName, text string, now host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rememberList(q, text, now)
}

func (p *pendingRetries) rememberList(q queueName, text string, now host.Time) {
	if text == "" {
		delete(p.lists, q)
	} else {
		p.lists[q] = storedList{text, now}
	}
}

// adopt takes over the retries of a list that the coordinator has returned, unless this broker knows it already.
func (p *pendingRetries) adopt(q queueName, text string, memory clientmem.Share, now host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if text == p.lists[q].text {
		return
	}
	p.rememberList(q, text, now)
	for _, r := range parseRetries(text) {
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
