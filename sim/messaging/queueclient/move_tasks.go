package queueclient

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

// WorkMoved counts the messages that a move task had to move, and did.
const WorkMoved = "queue messages moved by a task"

// moveTasks has two queues outside the history. A confirmed message stays in either, every task ends by itself, and
// one that nobody cancels moves all that were confirmed before it began. Only an interruption copies one twice.
type moveTasks struct {
	from, to  queue
	sentAt    map[string]int64 // by body
	movedBy   map[string]int64 // when the task that had to move a body was known to have ended
	confirmed []string
	due       int        // how many of confirmed must reach the destination
	left, got messageIDs // what was found in from, and in to
}

// messageIDs has the id of each copy of a body.
type messageIDs map[string][]string

func (ids messageIDs) add(id, body string) (isNew bool) {
	isNew = !slices.Contains(ids[body], id)
	if isNew {
		ids[body] = append(ids[body], id)
	}
	return isNew
}

// Mover is a client that uses message move tasks.
type Mover struct{ *Client }

func arnOf(q *queue) string { return "arn:aws:sqs:us-east-1:000000000000:" + q.Name }

func (c Mover) moveAction(action string, req sqsconn.Request, allowed ...string) (_ sqsconn.Response, ok bool) {
	req.SourceArn = arnOf(&c.moves.from)
	resp, res := c.callSQS(action, "", req)
	return resp, c.expect(action, res, allowed...)
}

func (c Mover) ensureMoveQueues() bool {
	m := &c.moves
	m.from.Queue = msgcheck.Queue{Name: "move-from", TTL: int64(longTTL)}
	m.to.Queue = msgcheck.Queue{Name: "move-to", TTL: int64(longTTL), DeadLetter: m.from.Name, MaxReceives: 1000}
	if !m.to.created && c.ensure(&m.from) {
		_, res := c.sqs("CreateQueue", &m.to, sqsconn.Request{QueueName: m.to.Name, Attributes: m.to.attributes()})
		m.to.created = c.expect("creating "+m.to.Name, res)
		m.left, m.got = messageIDs{}, messageIDs{}
		m.sentAt, m.movedBy = map[string]int64{}, map[string]int64{}
	}
	return m.to.created
}

// StartMoveTask adds messages to a dead-letter queue, and starts a task, which it sometimes cancels.
func (c Mover) StartMoveTask() {
	m := &c.moves
	if !c.ensureMoveQueues() {
		return
	}
	entries := make([]sqsconn.Request, 2+c.Rand.IntN(5))
	for i := range entries {
		entries[i].MessageBody = fmt.Sprint("task letter ", len(m.sentAt)+1)
		m.sentAt[entries[i].MessageBody] = c.now()
	}
	for i, res := range c.batch("SendMessage", &m.from, entries) {
		if c.expect("sending to "+m.from.Name, res) {
			m.confirmed = append(m.confirmed, entries[i].MessageBody)
		}
	}
	if !c.oneIn(3) { // the task must wait for this message
		c.sqs("ReceiveMessage", &m.from, sqsconn.Request{VisibilityTimeout: new(pick(c.Rand, 3, 20, 20))})
	}
	start := sqsconn.Request{DestinationArn: arnOf(&m.to), MaxNumberOfMessagesPerSecond: pick(c.Rand, 0, 2)}
	switch task, ok := c.moveAction("StartMessageMoveTask", start, codeInvalid); { // the last may be running
	case ok && c.oneIn(4):
		c.roam()
		c.moveAction("CancelMessageMoveTask", sqsconn.Request{TaskHandle: task.TaskHandle}, "ResourceNotFoundException")
	case ok:
		for _, body := range m.confirmed[len(m.movedBy):m.due] {
			m.movedBy[body] = c.now()
		}
		m.due = len(m.confirmed)
	}
}

// StartLastMoveTask is StartMoveTask in a run that has had tasks. Most of those were interrupted, which allows
// duplicates.
func (c Mover) StartLastMoveTask() error {
	if len(c.moves.confirmed) > 0 {
		c.StartMoveTask()
	}
	return nil
}

// AwaitMoveTasks returns an error while a task has not ended.
func (c Mover) AwaitMoveTasks() error {
	if len(c.moves.confirmed) == 0 {
		return nil
	}
	list, ok := c.moveAction("ListMessageMoveTasks", sqsconn.Request{MaxResults: 10})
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
	const taskLease = 15 * time.Second // for which an interrupted task hides its messages
	until := c.now() + int64(taskLease+c.quietMax())
	for i, body := range m.confirmed {
		for m.got[body] == nil && (i < m.due || m.left[body] == nil) {
			if c.now() > until {
				c.w.Fail("the move tasks have ended, and %q is not at their destination; at their source: %v", body, m.left[body])
				return nil
			}
			seen := c.findMessages(&m.from, m.left.add) && c.findMessages(&m.to, m.got.add)
			if !seen || c.Host.Sleep(c.Scope, drainPause) != nil {
				return errRequest
			}
		}
	}
	// A task has only two seconds to delete what it has copied, so short pauses and retries at the store count too.
	route := faultlog.Route{
		Holders: []string{m.from.Name}, Targets: []string{m.to.Name}, Fragile: faultlog.Pause | faultlog.Store,
	}
	for _, body := range slices.Sorted(maps.Keys(m.sentAt)) {
		copies := len(m.left[body]) + len(m.got[body])
		if copies > 1 && !c.Interrupted(route, m.sentAt[body], cmp.Or(m.movedBy[body], until)) {
			c.w.Fail("no fault has interrupted a move task, and %q has the copies %v at its source and %v at its destination",
				body, m.left[body], m.got[body])
		}
	}
	for range m.due {
		c.w.Count(WorkMoved)
	}
	return nil
}

// findBodies notes the bodies of a queue's visible messages, and reports whether it has seen all.
func (c *Client) findBodies(q *queue, found map[string]bool) bool {
	return c.findMessages(q, func(_, body string) bool {
		isNew := !found[body]
		found[body] = true
		return isNew
	})
}

// findMessages receives until a response has nothing that note reports as new.
func (c *Client) findMessages(q *queue, note func(id, body string) bool) bool {
	lease := 10 // seconds, in which the receives get past these messages
	for {
		want := sqsconn.Request{MaxNumberOfMessages: batchMax, VisibilityTimeout: &lease}
		resp, res := c.sqs("ReceiveMessage", q, want)
		more := false
		for _, m := range resp.Messages {
			more = note(m.ID, m.Body) || more
		}
		if !more {
			return c.expect("receiving from "+q.Name, res)
		}
	}
}
