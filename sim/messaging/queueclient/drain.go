package queueclient

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

const (
	drainPause = 500 * time.Millisecond
	// drainQuiet exceeds the longest lease or delay of the clients, and the clock error that a run waits out.
	drainQuiet = 20 * time.Second
	// shortDelayMax separates the delays that a run waits out from those that it does not.
	shortDelayMax = time.Minute
	// longLease, in seconds, is the longest that SQS allows.
	longLease = 12 * 60 * 60
)

var errRequest = errors.New("a request failed")

// ExpiryAt returns when the first message of Expiring is past its TTL, or 0 if there is none.
func (r *Run) ExpiryAt() int64 {
	for _, s := range r.history.Sends {
		if s.Queue == Expiring && s.Outcome == check.OK {
			return s.Return + int64(shortTTL+3*time.Second)
		}
	}
	return 0
}

// sweep deletes what each queue delivers now, and returns how many messages that were.
func (c *Client) sweep() (n int, _ error) {
	for _, q := range slices.Concat(c.queues, c.groups) {
		for full := true; full; {
			if !c.ensure(q) {
				return n, fmt.Errorf("create %s: %w", q.Name, errRequest)
			}
			deliveries, ok := c.receive(q, batchMax, 2, 0)
			if !ok || !c.delete(q, deliveries...) {
				return n, fmt.Errorf("consume %s: %w", q.Name, errRequest)
			}
			n += len(deliveries)
			full = len(deliveries) == batchMax
		}
	}
	return n, nil
}

// Drain deletes messages until the brokers count none that is visible or in flight. It waits some time for confirmed
// messages that are not counted, and leaves it to the checker to call those lost.
func (c *Client) Drain() error {
	for quietSince := c.now(); ; {
		n, err := c.sweep()
		if err != nil {
			return err
		}
		if n > 0 {
			quietSince = c.now()
			continue
		}
		overdue := c.now()-quietSince > int64(c.quietMax()+clockStepSlack(c.w, c.quietMax()))
		due := func(s msgcheck.QueueSend) bool { return s.Delay <= int64(shortDelayMax) }
		if overdue || !slices.ContainsFunc(c.history.Pending(c.now()), due) {
			err := c.requireEmpty()
			if err == nil {
				c.history.DrainedAt = c.now()
			}
			if err == nil || overdue {
				return err
			}
		}
		if err := c.Host.Sleep(c.Scope, drainPause); err != nil {
			return err
		}
	}
}

// clockStepSlack is how long a broker's timer may miss the step with which a run corrects clocks that were far off.
// A step that lies further back than that and the quiet period excuses nothing.
func clockStepSlack(w World, quiet time.Duration) time.Duration {
	since := w.Now() - int64(time.Minute+quiet)
	if ahead, behind := w.ClockError(since); ahead+behind > drainQuiet/2 {
		return time.Minute
	}
	return 0
}

// count returns how many messages of a queue are visible or in flight.
func (c *Client) count(q *queue) (n int, _ error) {
	names := []string{"ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"}
	resp, res := c.sqs("GetQueueAttributes", q, sqsconn.Request{AttributeNames: names})
	if !c.expect("counting the messages of "+q.Name, res) {
		return 0, fmt.Errorf("count the messages of %s: %w", q.Name, errRequest)
	}
	for _, name := range names {
		count, err := strconv.Atoi(resp.Attributes[name])
		if err != nil {
			return 0, fmt.Errorf("%s of %s: %w", name, q.Name, err)
		}
		n += count
	}
	return n, nil
}

func (c *Client) requireEmpty() error {
	for _, q := range c.queues {
		n, err := c.count(q)
		if err != nil {
			return err
		}
		if n > 0 {
			return fmt.Errorf("%s delivers nothing, and counts %d messages", q.Name, n)
		}
	}
	return nil
}

// AwaitTimers requires that a delay and then a lease end in a drained queue, where no other request can wake a broker
// that has forgotten them.
func (c *Client) AwaitTimers() error {
	const lease, longPoll = 1, 8 // seconds
	q, m := c.queue(Standard), message{value: c.NextValue(), delay: time.Second}
	if len(c.send(q, []message{m})) > 0 {
		return errRequest
	}
	isOwn := func(d int) bool { return c.history.Deliveries[d].Value == m.value }
	var deliveries []int
	for _, timer := range []string{"delay", "lease"} {
		deliveries, _ = c.receive(q, batchMax, lease, longPoll)
		if !slices.ContainsFunc(deliveries, isOwn) {
			return errors.Join(fmt.Errorf("%s does not deliver %s after its %s", q.Name, m.value, timer), c.Drain())
		}
	}
	if !c.delete(q, deliveries...) {
		return errRequest
	}
	return nil
}

// blockGroups leases the first messages of several FIFO groups at once, and sends each a successor. A leader that
// loads the queue has to find out from the log which groups are blocked.
func (c *Client) blockGroups() bool {
	q := c.queue(FIFO)
	sendToEach := func() bool {
		var messages []message
		for _, key := range []string{"x", "y", "z"} {
			messages = append(messages, message{value: c.NextValue(), key: key})
		}
		return len(c.send(q, messages)) == 0
	}
	if !sendToEach() {
		return false
	}
	_, ok := c.receive(q, batchMax, longLease, 0)
	return ok && sendToEach()
}

// LeaveMessages puts leased, blocked and visible messages into the drained queues, for ReadBack.
func (c *Client) LeaveMessages() error {
	if !c.blockGroups() {
		return errRequest
	}
	leased, kept := message{value: c.NextValue()}, message{value: c.NextValue()}
	if len(c.send(c.queue(Delayed), []message{leased})) > 0 {
		return errRequest
	}
	if _, ok := c.receive(c.queue(Delayed), batchMax, longLease, 0); !ok {
		return errRequest
	}
	if len(c.send(c.queue(Standard), []message{kept})) > 0 {
		return errRequest
	}
	c.kept = kept.value
	return nil
}

// ReadBack looks into every queue, so that the checker sees a deleted or leased message that has come back. It requires
// the visible message of LeaveMessages.
func (c *Client) ReadBack() error {
	for _, q := range slices.Concat(c.queues, c.groups) {
		if !c.ensure(q) {
			return fmt.Errorf("create %s: %w", q.Name, errRequest)
		}
		deliveries, ok := c.receive(q, batchMax, 0, 0)
		if !ok {
			return fmt.Errorf("receive from %s: %w", q.Name, errRequest)
		}
		isKept := func(d int) bool { return c.history.Deliveries[d].Value == c.kept }
		if q.Name == Standard && c.kept != 0 && !slices.ContainsFunc(deliveries, isKept) {
			return fmt.Errorf("%s does not deliver %s", q.Name, c.kept)
		}
	}
	return nil
}
