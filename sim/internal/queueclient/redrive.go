package queueclient

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/internal/manage"
)

// WorkRedriven counts the messages that were found at the destination of a redrive.
const WorkRedriven = "queue messages redriven"

// redriveLease is how long an interrupted redrive hides its messages.
const redriveLease = 15 * time.Second

// redrives has two queues outside the history. Its one rule is that a confirmed message stays in either.
type redrives struct {
	from, to queue
	sent     int
	missing  []string // confirmed bodies that CheckRedrives has yet to find
}

// Redrive adds messages to a queue, and has an operator move them to another, which refuses the large ones.
func (c *Client) Redrive(operate func(manage.Request)) {
	r := &c.redrives
	if !r.from.created {
		r.from.Name = "redrive-from"
		r.to.Queue = check.Queue{Name: "redrive-to", TTL: int64(longTTL)}
		_, res := c.sqs("CreateQueue", &r.from, &request{QueueName: r.from.Name})
		r.from.created = c.expect("creating "+r.from.Name, res)
	}
	if !r.from.created || !c.ensure(&r.to) {
		return
	}
	entries := make([]entry, 1+c.Rand.IntN(4))
	for i := range entries {
		r.sent++
		entries[i].MessageBody = fmt.Sprint("letter ", r.sent, strings.Repeat(".", pick(c.Rand, 0, 0, bodyBytesMax)))
	}
	for i, res := range c.batch("SendMessage", &r.from, entries) {
		if c.expect("sending to "+r.from.Name, res) {
			r.missing = append(r.missing, entries[i].MessageBody)
		}
	}
	operate(manage.Request{Op: manage.Redrive, Name: r.from.Name, To: r.to.Name, Limit: c.Rand.IntN(4)})
}

// CheckRedrives requires every confirmed message, once the leases of interrupted redrives have ended.
func (c *Client) CheckRedrives() error {
	r := &c.redrives
	for until := c.now() + int64(redriveLease+c.quietMax()); len(r.missing) > 0; {
		if c.now() > until {
			c.w.Fail("a redrive has lost %d confirmed messages, such as %.20q", len(r.missing), r.missing[0])
			return nil
		}
		if !c.findRedriven(&r.from) || !c.findRedriven(&r.to) {
			return errRequest
		}
		if err := c.Host.Sleep(c.Scope, drainPause); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) findRedriven(q *queue) bool {
	const lease = 10 // seconds, in which the receives get past these messages
	r := &c.redrives
	want := &request{MaxNumberOfMessages: batchMax, entry: entry{VisibilityTimeout: new(lease)}}
	resp, res := c.sqs("ReceiveMessage", q, want)
	for _, m := range resp.Messages {
		r.missing = slices.DeleteFunc(r.missing, func(body string) bool { return body == m.Body })
		if q == &r.to {
			c.w.Count(WorkRedriven)
		}
	}
	return c.expect("receiving from "+q.Name, res)
}
