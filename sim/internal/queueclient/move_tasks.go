package queueclient

import (
	"encoding/json"
	"fmt"

	"github.com/weirmq/weir/check"
)

// WorkMoved counts the messages that a move task had to move, and did.
const WorkMoved = "queue messages moved by a task"

// moveTasks has two queues outside the history. A confirmed message stays in either, every task ends by itself, and
// one that nobody cancels moves all that were confirmed before it began.
type moveTasks struct {
	from, to  queue
	sent      int
	confirmed []string
	due       int             // how many of confirmed must reach the destination
	left, got map[string]bool // the bodies that were found in from, and in to
}

// Mover is a client that uses message move tasks.
type Mover struct{ *Client }

type moveResponse struct {
	TaskHandle string
	Results    []struct{ Status, FailureReason string }
}

func arnOf(q *queue) string { return "arn:aws:sqs:us-east-1:000000000000:" + q.Name }

func (c Mover) moveAction(action, fields string, allowed ...string) (resp moveResponse, ok bool) {
	body := fmt.Appendf(nil, `{"SourceArn":%q%s}`, arnOf(&c.moves.from), fields)
	body, res := c.exchange(SQSPort, sqsRequest(action), body, 0)
	ok = c.expect(action, res, allowed...)
	if ok && json.Unmarshal(body, &resp) != nil {
		c.w.Fail("%s has the response %s", action, body)
	}
	return resp, ok
}

func (c Mover) ensureMoveQueues() bool {
	m := &c.moves
	m.from.Queue = check.Queue{Name: "move-from", TTL: int64(longTTL)}
	m.to.Queue = check.Queue{Name: "move-to", TTL: int64(longTTL), DeadLetter: m.from.Name, MaxReceives: 1000}
	if !m.to.created && c.ensure(&m.from) {
		_, res := c.sqs("CreateQueue", &m.to, &request{QueueName: m.to.Name, Attributes: m.to.attributes()})
		m.to.created = c.expect("creating "+m.to.Name, res)
		m.left, m.got = map[string]bool{}, map[string]bool{}
	}
	return m.to.created
}

// StartMoveTask adds messages to a dead-letter queue, and starts a task, which it sometimes cancels.
func (c Mover) StartMoveTask() {
	m := &c.moves
	if !c.ensureMoveQueues() {
		return
	}
	entries := make([]entry, 2+c.Rand.IntN(5))
	for i := range entries {
		m.sent++
		entries[i].MessageBody = fmt.Sprint("task letter ", m.sent)
	}
	for i, res := range c.batch("SendMessage", &m.from, entries) {
		if c.expect("sending to "+m.from.Name, res) {
			m.confirmed = append(m.confirmed, entries[i].MessageBody)
		}
	}
	if !c.oneIn(3) { // the task must wait for this message
		c.sqs("ReceiveMessage", &m.from, &request{entry: entry{VisibilityTimeout: new(pick(c.Rand, 3, 20, 20))}})
	}
	fields := fmt.Sprintf(`,"DestinationArn":%q`, arnOf(&m.to)) + pick(c.Rand, "", `,"MaxNumberOfMessagesPerSecond":2`)
	switch task, ok := c.moveAction("StartMessageMoveTask", fields, codeInvalid); { // the last may be running
	case ok && c.oneIn(4):
		c.roam()
		c.moveAction("CancelMessageMoveTask", fmt.Sprintf(`,"TaskHandle":%q`, task.TaskHandle), "ResourceNotFoundException")
	case ok:
		m.due = len(m.confirmed)
	}
}

// AwaitMoveTasks returns an error while a task has not ended.
func (c Mover) AwaitMoveTasks() error {
	if len(c.moves.confirmed) == 0 {
		return nil
	}
	list, ok := c.moveAction("ListMessageMoveTasks", `,"MaxResults":10`)
	if !ok {
		return errRequest
	}
	for _, task := range list.Results {
		if task.Status != "COMPLETED" && task.Status != "CANCELLED" {
			return fmt.Errorf("a move task is %s %s", task.Status, task.FailureReason)
		}
	}
	return nil
}

// CheckMoveTasks follows AwaitMoveTasks.
func (c Mover) CheckMoveTasks() error {
	m := &c.moves
	until := c.now() + int64(redriveLease+c.quietMax())
	for i, body := range m.confirmed {
		for !m.got[body] && (i < m.due || !m.left[body]) {
			if c.now() > until {
				c.w.Fail("the move tasks have ended, and %q is not at their destination; at their source: %t", body, m.left[body])
				return nil
			}
			if !c.findBodies(&m.from, m.left) || !c.findBodies(&m.to, m.got) || c.Host.Sleep(c.Scope, drainPause) != nil {
				return errRequest
			}
		}
	}
	for range m.due {
		c.w.Count(WorkMoved)
	}
	return nil
}

// findBodies notes the bodies of a queue's visible messages, and reports whether it has seen all.
func (c *Client) findBodies(q *queue, found map[string]bool) bool {
	lease := 10 // seconds, in which the receives get past these messages
	for {
		want := &request{MaxNumberOfMessages: batchMax, entry: entry{VisibilityTimeout: &lease}}
		resp, res := c.sqs("ReceiveMessage", q, want)
		before := len(found)
		for _, m := range resp.Messages {
			found[m.Body] = true
		}
		if len(found) == before {
			return c.expect("receiving from "+q.Name, res)
		}
	}
}
