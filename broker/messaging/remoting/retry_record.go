package remoting

import (
	"slices"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/internal/host"
)

// recordFailures stores the failed retries of a queue without waiting for its next commit, which may go to another
// broker. It outlasts the connection, which some clients close after a timeout.
func (c *conn) recordFailures(q queueName) error {
	sc, cancel := c.s.Gateway.Supervisor.Root.Child(c.h.Now().Add(waitMax))
	defer cancel()
	err := c.writeList(sc, q)
	if err != nil {
		c.warn("failed to record a send-back that has failed; only this broker knows of it until the next commit", err)
	}
	return err
}

// writeList brings the queue's stored list of failed retries up to date. If the list has changed meanwhile, writeList
// takes it over and tries again (see retry_list.go).
func (c *conn) writeList(sc *host.Scope, q queueName) error {
	t := c.s.Topics.Live(q.topic)
	if t == nil || !t.Has(q.partition) {
		return nil
	}
	for range listAttemptsMax {
		change, isStored := c.listChange(q, forward.Partition{Topic: t.ID, Index: q.partition})
		if isStored {
			return nil
		}
		conflicts, err := c.s.Roster.ChangeRetries(sc, q.group, change)
		if err != nil {
			return err
		}
		if len(conflicts) == 0 {
			c.s.retries.listWritten(q, change.To, c.h.Now())
			return nil
		}
		c.takeOver(q, conflicts[0])
	}
	return errListContended
}

// recordFailuresLater runs recordFailures in the background, so that the reading task does not wait. A connection has
// at most one such task, so a burst of failures needs few writes.
func (c *conn) recordFailuresLater(q queueName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.unrecorded) < unrecordedMax && !slices.Contains(c.unrecorded, q) {
		c.unrecorded = append(c.unrecorded, q)
	}
	if c.recording {
		return
	}
	c.recording = true
	c.h.Go(c.s.Gateway.Supervisor.Root, "remoting.record", func(*host.Scope) {
		for q, found := c.nextUnrecorded(); found; q, found = c.nextUnrecorded() {
			_ = c.recordFailures(q) // it logs the error, and the next commit tries again
		}
	})
}

// unrecordedMax bounds the queues that wait for recordFailures, and is more than a consumer usually reads. The failures
// of any further queue are stored with its next commit.
const unrecordedMax = 256

// nextUnrecorded takes the next queue that waits for recordFailures. If there is none, it notes that the task ends.
func (c *conn) nextUnrecorded() (q queueName, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.unrecorded) == 0 {
		c.recording = false
		return q, false
	}
	q = c.unrecorded[0]
	c.unrecorded = c.unrecorded[1:]
	return q, true
}
