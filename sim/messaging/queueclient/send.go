package queueclient

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

// roam sometimes takes the client to another broker.
func (c *Client) roam() {
	if c.oneIn(4) {
		c.broker += c.Rand.IntN(8)
	}
}

// choose returns one of some queues, if it exists or can be created.
func (c *Client) choose(names ...string) *queue {
	c.roam()
	q := c.queue(pick(c.Rand, names...))
	if q == nil {
		q = c.queue(Standard)
	}
	if !c.ensure(q) {
		return nil
	}
	return q
}

// Send sends a batch to some queue.
func (c *Client) Send() {
	q := c.choose(Standard, FIFO, FIFO, FIFO, Delayed, Retried, Retried, Temporary, Expiring, Plain)
	switch {
	case q == nil:
	case q.Name == FIFO && c.oneIn(5):
		c.sendAgain(q)
	case q.Name == Delayed && c.oneIn(8):
		c.sendFarAhead(q)
	default:
		messages := c.drawMessages(q)
		for retries := c.Rand.IntN(3); ; retries-- {
			messages = c.send(q, messages)
			if len(messages) == 0 || retries == 0 {
				return
			}
		}
	}
}

func (c *Client) drawMessages(q *queue) []message {
	messages := make([]message, pick(c.Rand, 1, 1, 2, 3, 5))
	for i := range messages {
		m := message{value: c.NextValue(), padding: c.Rand.IntN(200)}
		switch q.Name {
		case FIFO:
			m.key = pick(c.Rand, "a", "b", "c")
		case Delayed:
			m.delay = time.Duration(c.Rand.IntN(4)) * time.Second
		}
		if c.oneIn(12) || q.Name == Plain && c.oneIn(4) {
			m.padding = oversizedPadding
		}
		messages[i] = m
	}
	return messages
}

// send makes one attempt, and returns the messages that are worth another.
func (c *Client) send(q *queue, messages []message) (again []message) {
	entries := make([]sqsconn.Request, len(messages))
	for i, m := range messages {
		entries[i] = sqsconn.Request{MessageBody: c.Body(m.value, m.padding), DelaySeconds: int(m.delay / time.Second)}
		if q.Name == FIFO {
			entries[i].GroupID, entries[i].DeduplicationID = m.key, fmt.Sprint(uint64(m.value))
		}
	}
	first := c.beginSends(q.Name, messages)
	for i, res := range c.batch("SendMessage", q, entries) {
		m := messages[i]
		c.endSend(first+i, res.Outcome)
		switch {
		case m.padding != oversizedPadding:
			if !c.expect(fmt.Sprintf("sending %s to %s", m.value, q.Name), res) {
				again = append(again, m)
			}
		case c.expect("an oversized message", res, codeInvalid):
			c.w.Fail("%s confirmed the oversized message %s", q.Name, m.value)
		case res.code != "":
			c.w.Count(WorkOversized)
		}
	}
	return again
}

// sendAgain repeats a message that was confirmed at any time before, perhaps by another leader.
func (c *Client) sendAgain(q *queue) {
	confirmed := slices.DeleteFunc(slices.Clone(c.history.Sends), func(s msgcheck.QueueSend) bool {
		return s.Queue != q.Name || s.Outcome != check.OK
	})
	if len(confirmed) > 0 {
		s := pick(c.Rand, confirmed...)
		c.send(q, []message{{value: s.Value, key: s.Key}})
	}
}

// sendFarAhead sends a message over MNS, with a delay that SQS does not allow and that outlasts any run.
func (c *Client) sendFarAhead(q *queue) {
	m := message{value: c.NextValue(), delay: pick(c.Rand, time.Hour, 30*time.Hour, 7*24*time.Hour)}
	i := c.beginSends(q.Name, []message{m})
	res := c.mns("POST", "/queues/"+q.Name+"/messages", "Message",
		fmt.Sprintf("<MessageBody>%s</MessageBody><DelaySeconds>%d</DelaySeconds>",
			c.Body(m.value, 0), m.delay/time.Second))
	c.endSend(i, res.Outcome)
	c.expect("a long delay", res)
}

// fanOut is an MNS topic. Standard subscribes to all of its messages, and Delayed to those with one tag.
type fanOut struct {
	ready     bool // the topic and the first subscription exist
	tags      int  // that were used. Each has one subscription, so a request that arrives late does no harm
	tag       int  // of the confirmed subscription; 0 if there is none
	published []check.Value
}

const topicPath = "/topics/news"

// Publish publishes a message to an MNS topic, often just after it has subscribed a queue at another broker. Only one
// client may call it.
func (c *Client) Publish() {
	c.roam()
	t := &c.topic
	if !c.ensure(c.queue(Standard)) || !c.ensure(c.queue(Delayed)) {
		return
	}
	t.ready = t.ready || c.expect("creating a topic", c.mns("PUT", topicPath, "Topic", "")) && c.subscribe(Standard, 0)
	if !t.ready {
		return
	}
	if t.tag == 0 || c.oneIn(2) {
		former := t.tag
		t.tags++
		if !c.subscribe(Delayed, t.tags) {
			return
		}
		t.tag = t.tags
		c.broker++
		if former > 0 {
			defer func() { c.expect("unsubscribing", c.mns("DELETE", subscriptionPath(former), "", "")) }()
		}
	}
	m := []message{{value: c.NextValue()}}
	t.published = append(t.published, m[0].value)
	confirmed := c.w.FansOut(m[0].value, 2)
	first, second := c.beginSends(Standard, m), c.beginSends(Delayed, m)
	res := c.mns("POST", topicPath+"/messages", "Message",
		fmt.Sprintf("<MessageBody>%s</MessageBody><MessageTag>t%d</MessageTag>", c.Body(m[0].value, 0), t.tag))
	c.endSend(first, res.Outcome)
	c.endSend(second, res.Outcome)
	if c.expect("publishing", res) {
		confirmed()
		c.w.Count(WorkFannedOut)
	}
}

func subscriptionPath(tag int) string { return fmt.Sprintf("%s/subscriptions/s%d", topicPath, tag) }

// subscribe subscribes a queue to the messages with a tag, or to all for 0.
func (c *Client) subscribe(queue string, tag int) bool {
	content := "<Endpoint>acs:mns:local:000000000000:queues/" + queue + "</Endpoint>" +
		"<NotifyContentFormat>SIMPLIFIED</NotifyContentFormat>"
	if tag > 0 {
		content += fmt.Sprintf("<FilterTag>t%d</FilterTag>", tag)
	}
	return c.expect("subscribing", c.mns("PUT", subscriptionPath(tag), "Subscription", content))
}
