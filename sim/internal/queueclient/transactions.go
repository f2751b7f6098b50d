package queueclient

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/check"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
)

// The work of RocketMQ's transactions.
const (
	WorkHalvesEnded   = "transactional messages verified"
	WorkHalvesChecked = "transactions ended after a check"
)

const (
	checkInterval = 30 * time.Second
	// checkedFor is how long a half message is checked at least: 15 intervals, less what clocks may skip.
	checkedFor = 12 * checkInterval
)

// transactions send to a queue outside the history. It must get every message whose commit is confirmed, and none
// before a commit or after a confirmed rollback. A producer must be asked about each one that it has left open.
type transactions struct {
	to                    queue
	list                  []*transaction
	delivered, unresolved map[string]bool // by body
}

type transaction struct {
	name   string // the message's id and body
	id     string // empty until a broker has shown that the message is stored
	sentAt int64
	commit bool // the outcome of the producer's own work
	told   bool // a broker may have got that outcome
	ended  bool // one has confirmed it
}

// Transactor is a client that sends transactional messages.
type Transactor struct{ *Client }

// Transact sends a half message, and ends its transaction or leaves that to a check.
func (c Transactor) Transact() {
	x := &c.transactions
	if x.delivered == nil {
		x.to.Queue = check.Queue{Name: "committed", TTL: int64(longTTL)}
		x.delivered, x.unresolved = map[string]bool{}, map[string]bool{}
	}
	if !c.ensure(&x.to) {
		return
	}
	t := &transaction{name: fmt.Sprint("half ", len(x.list)), sentAt: c.now(), commit: !c.oneIn(3)}
	x.list = append(x.list, t)
	responses, res := c.grpc("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
		Topic: &pb.Resource{Name: x.to.Name}, Body: []byte(t.name),
		SystemProperties: &pb.SystemProperties{MessageId: t.name, MessageType: pb.MessageType_TRANSACTION},
	}}}, 0)
	if !c.expect("sending a half message", res) {
		return
	}
	var sent pb.SendMessageResponse
	if proto.Unmarshal(responses[0], &sent) != nil || len(sent.Entries) != 1 || sent.Entries[0].TransactionId == "" {
		c.w.Fail("a half message has the response %v", &sent)
		return
	}
	t.id = sent.Entries[0].TransactionId
	c.roam()
	switch n := c.Rand.IntN(8); {
	case n < 6:
		c.endTransaction(t)
	case n < 7:
		c.answerChecks(time.Second)
	}
}

// endTransaction follows a rollback with a commit, which must have no effect.
func (c Transactor) endTransaction(t *transaction) bool {
	end := func(resolution pb.TransactionResolution) bool {
		request := &pb.EndTransactionRequest{MessageId: t.name, TransactionId: t.id, Resolution: resolution}
		_, res := c.grpc("EndTransaction", request, 0)
		return c.expect("ending the transaction of "+t.name, res)
	}
	t.told = true
	if t.commit {
		t.ended = end(pb.TransactionResolution_COMMIT)
		return t.ended
	}
	t.ended = end(pb.TransactionResolution_ROLLBACK)
	return t.ended && end(pb.TransactionResolution_COMMIT)
}

// answerChecks is a producer for some time, and then ends the transactions that it was asked about.
func (c Transactor) answerChecks(open time.Duration) bool {
	x := &c.transactions
	settings := &pb.Settings{Publishing: &pb.Publishing{Topics: []*pb.Resource{{Name: x.to.Name}}}}
	commands, res := c.grpc("Telemetry", &pb.TelemetryCommand{Settings: settings}, open)
	for _, wire := range commands {
		var command pb.TelemetryCommand
		if proto.Unmarshal(wire, &command) != nil || command.RecoverOrphanedTransactionCommand == nil {
			continue
		}
		asked := command.RecoverOrphanedTransactionCommand
		i := slices.IndexFunc(x.list, func(t *transaction) bool { return t.name == string(asked.Message.GetBody()) })
		if i < 0 || x.list[i].id != "" && x.list[i].id != asked.TransactionId {
			c.w.Fail("a producer was asked about %v, which it did not send", asked)
			return false
		}
		x.list[i].id = asked.TransactionId
		if !x.list[i].ended && c.endTransaction(x.list[i]) {
			c.w.Count(WorkHalvesChecked)
		}
	}
	return c.expect("waiting for checks", res)
}

// CheckTransactions ends every transaction, and compares the queue with their outcomes.
func (c Transactor) CheckTransactions() error {
	x := &c.transactions
	if len(x.list) == 0 {
		return nil
	}
	if !c.findCommitted() { // while some are open
		return errRequest
	}
	until := c.now() + int64(4*checkInterval+c.quietMax()) // a check between two calls reaches nobody
	for _, t := range x.list {
		for t.id != "" && !t.told && !c.wasGivenUp(t) {
			if c.now() > until {
				c.w.Fail("no producer is asked about the open transaction of %q", t.name)
				return nil
			}
			if !c.answerChecks(checkInterval / 3) {
				return errRequest
			}
		}
	}
	for _, t := range x.list {
		if t.told && !t.ended && !c.endTransaction(t) {
			return errRequest
		}
	}
	return c.requireCommitted()
}

// wasGivenUp reports whether a message has outlasted its checks, and is kept where RocketMQ keeps those.
func (c Transactor) wasGivenUp(t *transaction) bool {
	x := &c.transactions
	if c.now()-t.sentAt < int64(checkedFor) {
		return false
	}
	c.findBodies(&queue{Queue: check.Queue{Name: "TRANS_CHECK_MAX_TIME_TOPIC"}}, x.unresolved) // it may not exist
	return x.unresolved[t.name]
}

func (c Transactor) requireCommitted() error {
	x := &c.transactions
	isMissing := func(t *transaction) bool { return t.commit && t.ended && !x.delivered[t.name] && !c.wasGivenUp(t) }
	for until := c.now() + int64(c.quietMax()); c.findCommitted(); {
		switch i := slices.IndexFunc(x.list, isMissing); {
		case i < 0:
			for range len(x.delivered) {
				c.w.Count(WorkHalvesEnded)
			}
			return nil
		case c.now() > until:
			c.w.Fail("%q was committed, and is not delivered", x.list[i].name)
			return nil
		}
		if err := c.Host.Sleep(c.Scope, drainPause); err != nil {
			return err
		}
	}
	return errRequest
}

func (c Transactor) findCommitted() bool {
	x := &c.transactions
	ok := c.findBodies(&x.to, x.delivered)
	for _, t := range x.list {
		if x.delivered[t.name] && (!t.commit || !t.told) {
			c.w.Fail("%q is delivered, although its transaction is open or was rolled back", t.name)
		}
	}
	return ok
}
