package remoting

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
)

// A consumer that fails to handle a message sends it back, and the broker appends a copy to the group's retry topic, or
// to its dead-letter topic. Until that copy is durable, the message is a pending retry, and the broker stores no commit
// of the group beyond it. A queue is RocketMQ's word for a partition.

const (
	// pendingMax bounds the failed retries that a group keeps one by one, because each commit searches them all.
	pendingMax = 4096
	// pendingBytes is the memory of a retry, with names of the greatest length.
	pendingBytes = 1 << 10
	// pendingIdleMax is how long this broker keeps a retry after the group's last commit of that queue through this
	// broker. A running client commits every 5 s, and one that starts anew reads the message again.
	pendingIdleMax = time.Hour
)

// queueName identifies a group's reading of one queue. The names are the stored ones, which include the tenant.
type queueName struct {
	group, topic string
	partition    int32
}

func compareQueueNames(a, b queueName) int {
	return cmp.Or(cmp.Compare(a.group, b.group), cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
}

// retry is a message that a consumer has sent back, and whose copy is not durable yet.
type retry struct {
	queue        queueName
	offset       int64
	topic        string // as the client names it
	id           string // the message's id, or "" if the client has not given it
	exact        bool   // no other message can be at this position, so the id need not match
	pulled       bool   // the connection has pulled beyond the offset, or the retry is from a stored list
	level, limit int64  // the delay level, and the most retries
	memory       clientmem.Share

	// pendingRetries guards these:
	state     retryState
	usedAt    host.Time
	passed    bool // the stored offset is beyond the message already, so the retry limits no commit
	hasFailed bool // an attempt has failed, so the retry belongs in the stored list (see retry_list.go)
	listed    bool // this broker has seen the retry in the stored list
}

// retryState is the state of a retry. It starts as running, and ends when its copy is durable or its record is gone. A
// failed attempt makes it failed, and the group's next commit makes it running again. If there is no room to keep it,
// it is merged into the one overflowed retry of its queue.
type retryState uint8

const (
	retryRunning retryState = iota // a call is storing the copy
	retryFailed                    // the next commit tries again
	// retryOverflowed also stands for later messages of its queue, which had no room in the list. It ends only when a
	// consumer reads from there again.
	retryOverflowed
)

// pendingRetries keeps a group from committing past a message that it has sent back in vain (rule 83). Some clients
// ignore that failure, and some reconnect first, so the list belongs to the broker and not to a connection.
//
// The invariant is that limit never exceeds the offset of a retry between its begin and its end, unless the
// stored offset does already. The tasks of all connections call it.
// It does no I/O, and takes no other lock while it holds its own.
type pendingRetries struct {
	mu      host.Mutex
	groups  map[string][]*retry // each in the order of the latest attempts
	lists   map[queueName]storedList
	sweptAt host.Time
}

func newPendingRetries(h host.Host) *pendingRetries {
	p := &pendingRetries{groups: map[string][]*retry{}, lists: map[queueName]storedList{}}
	p.mu.Init(h)
	return p
}

// begin adds a running retry. It never refuses, because the limit on calls in progress bounds their number.
func (p *pendingRetries) begin(r *retry, now host.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sweep(now)
	r.usedAt = now
	p.add(r)
}

// stored ends the retries of a message whose copy is durable.
func (p *pendingRetries) stored(r *retry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(r.queue.group, r.isRepeatedBy)
}

// isRepeatedBy reports whether other is a retry of the same message, and not an overflow. It may be r itself.
func (r *retry) isRepeatedBy(other *retry) bool {
	return other.queue == r.queue && other.offset == r.offset && other.state != retryOverflowed
}

// storedByClient ends the retries of the message with this id, whose copy the client has sent to the retry topic
// itself.
func (p *pendingRetries) storedByClient(group, id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(group, func(r *retry) bool { return id != "" && r.id == id && r.state != retryOverflowed })
}

// abandon ends a retry whose message the log does not have.
func (p *pendingRetries) abandon(r *retry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(r.queue.group, func(other *retry) bool { return other == r })
}

// failed leaves a running retry to the next commit. It does nothing if the retry has ended.
func (p *pendingRetries) failed(r *retry) {
	p.mu.Lock()
	defer p.mu.Unlock()
	group := r.queue.group
	if !slices.Contains(p.groups[group], r) {
		return
	}
	invariant.Check(r.state == retryRunning, invariant.DeliveryTransition, "a retry fails in state %d", r.state)
	r.state = retryFailed
	r.hasFailed = true
	// This removes r too. keepFailed adds it again at the end, so that other failed retries get their turn first.
	p.remove(group, func(other *retry) bool { return r.isRepeatedBy(other) && other.state == retryFailed })
	p.keepFailed(r)
}

// keepFailed adds a failed retry. If the group has too many or memory is short, it merges the retry into the queue's
// overflow instead. If memory is short and the message was not pulled, it drops the retry. p.mu is held.
func (p *pendingRetries) keepFailed(r *retry) {
	hasMemory := r.memory.Fits(pendingBytes)
	switch {
	case hasMemory && len(p.groups[r.queue.group]) < pendingMax:
		p.add(r)
	case hasMemory || r.pulled: // one overflow per pulled queue is bounded, as each such queue had to fit in memory
		p.overflow(r)
	}
}

// overflow merges r into the one overflowed retry of its queue, which keeps the lowest offset. p.mu is held.
func (p *pendingRetries) overflow(r *retry) {
	for _, other := range p.groups[r.queue.group] {
		if other.queue == r.queue && other.state == retryOverflowed {
			other.offset = min(other.offset, r.offset)
			other.listed = false
			return
		}
	}
	p.add(&retry{
		queue: r.queue, offset: r.offset, memory: r.memory, state: retryOverflowed, usedAt: r.usedAt, hasFailed: true,
	})
}

// next marks as running, and returns, the failed retry of a queue that has waited longest. It returns nil if none has
// failed.
func (p *pendingRetries) next(q queueName) *retry {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.groups[q.group] {
		if r.queue == q && r.state == retryFailed {
			r.state = retryRunning
			return r
		}
	}
	return nil
}

// limit returns the offset that a commit may store: offset, or that of the queue's first pending retry if that is
// lower.
func (p *pendingRetries) limit(q queueName, offset int64, now host.Time) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, r := range p.groups[q.group] {
		if r.queue == q && !r.passed {
			offset = min(offset, r.offset)
			r.usedAt = now
		}
	}
	p.sweep(now)
	return offset
}

// notePassed records the group's stored offset, which a reset or a commit at another broker may have moved past a
// retry. Commits go on trying to store the copy of such a retry until it expires, but it no longer limits them, because
// that would move the offset back. p.mu is held.
func (p *pendingRetries) notePassed(q queueName, offset int64) {
	p.remove(q.group, func(r *retry) bool { return r.queue == q && r.state == retryOverflowed && r.offset < offset })
	for _, r := range p.groups[q.group] {
		if r.queue == q && r.offset < offset {
			r.passed = true
		}
	}
}

// reread notes that a consumer pulls a queue from an offset on. That ends an overflow at or after the offset, because
// the consumer gets all of its messages again.
func (p *pendingRetries) reread(q queueName, from int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.remove(q.group, func(r *retry) bool { return r.queue == q && r.state == retryOverflowed && r.offset >= from })
}

// sweep forgets the retries and lists that have been unused for pendingIdleMax. It works at most once a minute. p.mu is
// held.
func (p *pendingRetries) sweep(now host.Time) {
	if now.Sub(p.sweptAt) < time.Minute {
		return
	}
	p.sweptAt = now
	for _, group := range slices.Sorted(maps.Keys(p.groups)) {
		p.remove(group, func(r *retry) bool {
			expired := r.state != retryRunning && now.Sub(r.usedAt) > pendingIdleMax
			if expired {
				delete(p.lists, r.queue) // or the next write would drop the retry from the stored list too
			}
			return expired
		})
	}
	for _, q := range slices.SortedFunc(maps.Keys(p.lists), compareQueueNames) {
		if now.Sub(p.lists[q].usedAt) > pendingIdleMax {
			delete(p.lists, q)
		}
	}
}

func (p *pendingRetries) add(r *retry) {
	r.memory.Add(pendingBytes)
	p.groups[r.queue.group] = append(p.groups[r.queue.group], r)
}

// remove deletes the group's retries for which ends returns true, and gives back their memory. p.mu is held.
func (p *pendingRetries) remove(group string, ends func(*retry) bool) {
	rest := slices.DeleteFunc(p.groups[group], func(r *retry) bool {
		if !ends(r) {
			return false
		}
		r.memory.Add(-pendingBytes)
		return true
	})
	if len(rest) == 0 {
		delete(p.groups, group)
	} else {
		p.groups[group] = rest
	}
}
