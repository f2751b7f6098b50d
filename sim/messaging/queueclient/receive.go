package queueclient

import (
	"slices"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

const (
	batchMax = 10
	// requeues exceeds the delivery limit of a share group, which a queue must not inherit.
	requeues = 7
)

// Receive receives from some queue, and deletes, keeps, releases, extends or abandons each message.
func (c *Client) Receive() {
	q := c.choose(Standard, Standard, FIFO, FIFO, FIFO, Delayed, Delayed, Retried, Retried, Dead, Temporary, Plain)
	if q == nil {
		return
	}
	deliveries, _ := c.receive(q, pick(c.Rand, 1, 3, batchMax, batchMax), pick(c.Rand, 1, 1, 2, 4), c.Rand.IntN(4)/3)
	c.roam()
	if q.Name == FIFO && len(deliveries) > 0 && c.oneIn(12) { // a worker that stalls beyond its lease
		lease := time.Duration(c.history.Deliveries[deliveries[0]].Lease)
		_ = c.Host.Sleep(c.Scope, lease+1200*time.Millisecond) // the next request notices a stop
		c.hide(q, deliveries[len(deliveries)-1], 1)
	}
	var done []int
	for _, d := range deliveries {
		if earlier := c.previous(d, q.Name); earlier >= 0 && c.oneIn(3) {
			c.hide(q, earlier, pick(c.Rand, 0, 0, 1))
		}
		if last := c.previous(d, Retried); q.Name == Dead && last >= 0 { // a worker that still holds the dead letter
			c.hide(c.queueOf(last), last, 1)
		}
		switch n := c.Rand.IntN(20); {
		case n < 2 || q.Name == Retried && n < 10:
			c.hide(q, d, 0)
		case n < 11 && q.Name != Retried || n > 17:
			done = append(done, d)
		case n < 14:
			c.held = append(c.held, d)
		case n < 16:
			c.hide(q, d, 1+c.Rand.IntN(5))
		}
	}
	c.delete(q, done...)
	if len(c.held) > 0 && c.oneIn(2) {
		d := c.held[0]
		c.held = c.held[1:]
		c.delete(c.queueOf(d), d)
	}
}

// Requeue receives the first message of a queue again and again, without a lease.
func (c *Client) Requeue() {
	q := c.choose(Standard, FIFO, Plain)
	for i := 0; q != nil && i < requeues; i++ {
		if deliveries, _ := c.receive(q, 1, 0, 0); len(deliveries) == 0 {
			return
		}
	}
}

// Misuse uses the receipt of any earlier delivery, sometimes with another queue.
func (c *Client) Misuse() {
	if len(c.receipts) == 0 {
		return
	}
	c.roam()
	d := c.Rand.IntN(len(c.receipts))
	q := c.queueOf(d)
	if c.oneIn(3) {
		q = c.choose(Standard, Delayed, Temporary)
	}
	switch {
	case q == nil:
	case c.oneIn(2):
		c.delete(q, d)
	default:
		c.hide(q, d, c.Rand.IntN(3))
	}
}

func (r *Run) queueOf(delivery int) *queue { return r.queue(r.history.Deliveries[delivery].Queue) }

// previous returns the last delivery of a message from a queue before a given delivery, or -1.
func (r *Run) previous(delivery int, queue string) int {
	d := &r.history.Deliveries[delivery]
	for i, earlier := range slices.Backward(r.history.Deliveries[:delivery]) {
		if earlier.Value == d.Value && earlier.Queue == queue {
			return i
		}
	}
	return -1
}

// receive returns the indexes of the deliveries, and whether the request succeeded. Times are seconds.
func (c *Client) receive(q *queue, limit, lease, wait int) (deliveries []int, ok bool) {
	if q.group {
		return c.receiveInGroup(q, limit, false, wait)
	}
	call := c.now()
	resp, res := c.sqs("ReceiveMessage", q, sqsconn.Request{AttributeNames: []string{"ApproximateReceiveCount"},
		MaxNumberOfMessages: limit, WaitTimeSeconds: wait, VisibilityTimeout: &lease})
	if len(resp.Messages) > limit {
		c.w.Fail("%s delivered %d messages, and %d were asked for", q.Name, len(resp.Messages), limit)
	}
	c.requests++
	for _, m := range resp.Messages {
		v, known := c.ValueIn([]byte(m.Body))
		if !known {
			c.w.Fail("%s delivered %q, which nobody sent", q.Name, m.Body)
		}
		deliveries = append(deliveries, len(c.receipts))
		c.receipts = append(c.receipts, m.ReceiptHandle)
		c.history.Deliveries = append(c.history.Deliveries, msgcheck.QueueDelivery{Queue: q.Name, Value: v, ID: m.ID,
			Count: m.ReceiveCount(), Lease: int64(lease) * int64(time.Second), Request: c.requests, Call: call,
			Return: c.now()})
	}
	return deliveries, c.expect("receiving from "+q.Name, res)
}

func (c *Client) delete(q *queue, deliveries ...int) bool {
	return len(deliveries) == 0 || c.settle("DeleteMessage", q, nil, deliveries)
}

func (c *Client) hide(q *queue, delivery, seconds int) {
	c.settle("ChangeMessageVisibility", q, &seconds, []int{delivery})
}

// settle deletes messages if hide is nil, and otherwise changes their visibility. It reports whether all succeeded.
func (c *Client) settle(action string, q *queue, hide *int, deliveries []int) bool {
	if q.group {
		return !slices.ContainsFunc(deliveries, func(d int) bool { return !c.settleInGroup(q, hide, d) })
	}
	first, entries := len(c.history.Acks), make([]sqsconn.Request, len(deliveries))
	for i, d := range deliveries {
		entries[i] = sqsconn.Request{ReceiptHandle: c.receipts[d], VisibilityTimeout: hide}
		ack := msgcheck.QueueAck{Queue: q.Name, Delivery: d, Delete: hide == nil, Outcome: check.Unknown, Call: c.now(),
			Return: check.NoReturn}
		if hide != nil {
			ack.Hide = int64(*hide) * int64(time.Second)
		}
		c.history.Acks = append(c.history.Acks, ack)
	}
	all := true
	for i, res := range c.batch(action, q, entries) {
		ack := &c.history.Acks[first+i]
		ack.Outcome, ack.Return = res.Outcome, c.ended(res.Outcome)
		var allowed []string
		if hide != nil {
			allowed = append(allowed, codeInvalid)
		}
		if q.Name == FIFO && c.leaseMayHaveEnded(ack.Delivery) {
			allowed = append(allowed, codeInvalid)
		}
		if q != c.queueOf(ack.Delivery) || q.Name == Temporary {
			allowed = append(allowed, codeBadReceipt)
		}
		all = c.expect(action+" on "+q.Name, res, allowed...) && all
	}
	return all
}

func (c *Client) leaseMayHaveEnded(delivery int) bool {
	d := &c.history.Deliveries[delivery]
	ahead, behind := c.w.ClockError(d.Call)
	now := c.now() + int64(ahead+behind)
	return now >= d.Call+d.Lease || slices.ContainsFunc(c.history.Acks, func(a msgcheck.QueueAck) bool {
		return a.Delivery == delivery && !a.Delete && now >= a.Call+a.Hide
	})
}
