package queueclient

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

// attributes returns those with which the queue is created.
func (q *queue) attributes() map[string]string {
	attributes := map[string]string{
		"MessageRetentionPeriod": fmt.Sprint(q.TTL / int64(time.Second)), "MaximumMessageSize": strconv.Itoa(bodyBytesMax),
	}
	if q.Name == FIFO {
		attributes["FifoQueue"] = "true"
	}
	if q.DeadLetter != "" {
		attributes["RedrivePolicy"] = fmt.Sprintf(
			`{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:%s","maxReceiveCount":%d}`,
			q.DeadLetter, q.MaxReceives)
	}
	return attributes
}

// CheckAttributes requires that the queues which exist have the attributes of their creation.
func (c *Client) CheckAttributes(exists func(queue string) bool) error {
	for _, q := range c.queues {
		if q.Name == Plain || !exists(q.Name) {
			continue
		}
		want := q.attributes()
		resp, res := c.sqs("GetQueueAttributes", q, sqsconn.Request{AttributeNames: slices.Sorted(maps.Keys(want))})
		if !c.expect("describing "+q.Name, res) {
			return fmt.Errorf("describe %s: %w", q.Name, errRequest)
		}
		if !maps.Equal(resp.Attributes, want) {
			c.w.Fail("%s has the attributes %v, and was created with %v", q.Name, resp.Attributes, want)
		}
	}
	return nil
}

// ensure creates a queue unless it is known to exist, and reports whether it does. The next request goes to another
// broker, which must know of it too.
func (c *Client) ensure(q *queue) bool {
	if q.created || q.Name == Plain {
		return q.created
	}
	if q.DeadLetter != "" && !c.ensure(c.queue(q.DeadLetter)) {
		return false
	}
	call := c.now()
	_, res := c.sqs("CreateQueue", q, sqsconn.Request{QueueName: q.Name, Attributes: q.attributes()})
	var allowed []string
	if q.Name == Temporary {
		allowed = []string{"QueueDeletedRecently"}
	}
	if !c.expect("creating "+q.Name, res, allowed...) {
		return false
	}
	q.created = true
	mayBeDeleted := slices.ContainsFunc(c.history.Clears, func(x msgcheck.QueueClear) bool {
		return x.Queue == q.Name && x.Delete && x.Outcome != check.Failed && x.Return >= call
	})
	if q.existsSince == 0 && !mayBeDeleted {
		q.existsSince = c.now()
	}
	c.broker++
	return true
}

// Clear purges a queue, or deletes and recreates it and then uses a receipt of the old one. It also tries to delete the
// Kafka topic, which must be refused.
func (c *Client) Clear() {
	q := c.choose(Temporary, Temporary, Temporary, Plain)
	switch {
	case q == nil:
	case q.Name == Plain:
		_, res := c.sqs("DeleteQueue", q, sqsconn.Request{})
		if c.expect("deleting a Kafka topic", res, codeInvalid, "UnsupportedOperation") {
			c.w.Fail("DeleteQueue deleted the Kafka topic %s", q.Name)
		}
	case c.oneIn(3):
		c.clear(q, "PurgeQueue")
	default:
		old := slices.IndexFunc(c.history.Deliveries, func(d msgcheck.QueueDelivery) bool { return d.Queue == q.Name })
		q.created, q.existsSince = false, 0
		if !c.clear(q, "DeleteQueue") || !c.ensure(q) {
			return
		}
		c.send(q, c.drawMessages(q))
		c.receive(q, batchMax, 1, 0)
		if old >= 0 {
			c.delete(q, old)
		}
	}
}

func (c *Client) clear(q *queue, action string) bool {
	i := len(c.history.Clears)
	c.history.Clears = append(c.history.Clears, msgcheck.QueueClear{Queue: q.Name, Delete: action == "DeleteQueue",
		Outcome: check.Unknown, Call: c.now(), Return: check.NoReturn})
	_, res := c.sqs(action, q, sqsconn.Request{})
	c.history.Clears[i].Outcome, c.history.Clears[i].Return = res.Outcome, c.ended(res.Outcome)
	return c.expect(action, res, "PurgeQueueInProgress")
}
