package interop

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/remotingconn"
)

// The queues of the remoting group: those of its topic, and then these.
const (
	retryQueue = 2 + iota
	deadQueue
	pullQueues
)

const (
	// retriesMax is the group's limit, so a message that fails once more is dead.
	retriesMax = 1
	// lockTrust is for how long RocketMQ's clients rely on a lock.
	lockTrust = 30 * time.Second
)

// pullLedger judges a group of the remoting protocol, without I/O.
type pullLedger struct {
	created   bool // its topic
	messages  []*pullMessage
	commits   [pullQueues][]*pullCommit
	sendBacks [pullQueues][]*pullSendBack
	locks     [pullQueues]pullLock

	resetGroups int // the other groups that clients have taken; see resetGroup
}

type pullMessage struct {
	body     string
	queue    int
	offset   int64 // -1 until it is known; a delayed message may be stored twice, and so has none
	delayed  bool
	selected bool // by the group's filter
	failures int  // of its first attempts
	outcome  check.Outcome
	sentBack int // the highest count of retries that a consumer has asked for
	finished bool
}

// pullCommit ends at check.NoReturn unless it was confirmed.
type pullCommit struct{ offset, began, ended int64 }

// pullSendBack ends at check.NoReturn unless it was confirmed.
type pullSendBack struct{ offset, ended int64 }

type pullLock struct {
	client string
	until  int64
}

// pulled checks that a response has exactly the selected messages of a range of offsets, in order.
func (l *pullLedger) pulled(queue int, from, next int64, got []remotingconn.Message) ([]*pullMessage, error) {
	var list []*pullMessage
	previous := from - 1
	for _, d := range got {
		i := slices.IndexFunc(l.messages, func(m *pullMessage) bool { return m.body == d.Body })
		if i < 0 || d.Offset <= previous || d.Offset >= next {
			return nil, fmt.Errorf("%+v was never sent, or is out of order", d)
		}
		if !l.messages[i].deliver(queue, d) {
			return nil, fmt.Errorf("got %+v for %+v", d, *l.messages[i])
		}
		list, previous = append(list, l.messages[i]), d.Offset
	}
	for _, m := range l.messages {
		if m.selected && m.queue == queue && m.offset >= from && m.offset < next && !slices.Contains(list, m) {
			return nil, fmt.Errorf("%+v was skipped", *m)
		}
	}
	return list, nil
}

// deliver reports whether the message may arrive so.
func (m *pullMessage) deliver(queue int, d remotingconn.Message) bool {
	switch {
	case !m.selected || m.outcome == check.Failed || d.Retries > m.sentBack:
		return false
	case queue >= retryQueue:
		return d.Retries > 0 && (d.Retries > retriesMax) == (queue == deadQueue)
	}
	return queue == m.queue && d.Retries == 0 && m.locate(d.Offset)
}

// locate notes that the message is stored, and reports whether that agrees with where it was before.
func (m *pullMessage) locate(offset int64) bool {
	m.outcome = check.OK
	if m.offset < 0 && !m.delayed {
		m.offset = offset
	}
	return m.delayed || m.offset == offset
}

// mayBeCommitted reports whether a query may return an offset: no later commit was confirmed before it began.
// The queues are young, so a group without a commit must start at 0.
func (l *pullLedger) mayBeCommitted(queue int, offset, askedAt int64) bool {
	newest := int64(-1)
	for _, c := range l.commits[queue] {
		if c.ended < askedAt {
			newest = max(newest, c.began)
		}
	}
	return offset == 0 && newest < 0 || slices.ContainsFunc(l.commits[queue], func(c *pullCommit) bool {
		return c.offset == offset && c.ended >= newest || slices.Contains(l.stops(queue, c), offset)
	})
}

// stops returns the lower offsets that an unconfirmed commit may have stored: those of the messages whose send-back
// was not confirmed before it began.
func (l *pullLedger) stops(queue int, c *pullCommit) (offsets []int64) {
	for _, back := range l.sendBacks[queue] {
		if c.ended == check.NoReturn && back.offset < c.offset && back.ended >= c.began {
			offsets = append(offsets, back.offset)
		}
	}
	return offsets
}

// locked checks that no other client trusts its lock on the queue.
func (l *pullLedger) locked(queue int, client string, askedAt, now int64) error {
	held, until := l.locks[queue], askedAt+int64(lockTrust)
	if now >= until {
		return nil
	}
	if held.client != client && now < held.until {
		return fmt.Errorf("%s got the lock that %s trusts until %v", client, held.client, time.Duration(held.until))
	}
	l.locks[queue] = pullLock{client, until}
	return nil
}

func (l *pullLedger) owed() (list []*pullMessage) {
	for _, m := range l.messages {
		if m.selected && m.outcome == check.OK && !m.finished {
			list = append(list, m)
		}
	}
	return list
}
