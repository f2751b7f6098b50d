package rocketmq

import (
	"errors"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/host"
)

// A transactional message is first stored as a half message, which consumers get only after its producer commits. If
// the outcome does not arrive, the broker sends a check, which asks a producer of the same group for it.
//
// This protocol has no producer groups. As in RocketMQ's proxy, the producers that name a topic in their settings form
// one. A transaction's id is the position of its half message, and is valid only together with the message's id.

// listenBytes is the memory for each topic of a producer. callBytes has room for listensAdmitted of them.
const listenBytes, listensAdmitted = 512, 16

var errTransactionID = refuse(pb.Code_INVALID_TRANSACTION_ID, "no transaction has this id and this message id")

func isTransactional(m *pb.Message) bool {
	return m.SystemProperties.GetMessageType() == pb.MessageType_TRANSACTION
}

// sendHalf stores a transactional message that outgoing has checked.
func (k *call) sendHalf(sc *host.Scope, topic string, p *pb.SystemProperties, m *bus.Message) (proto.Message, error) {
	wait, err := invisibleTime(p.OrphanedTransactionRecoveryDuration, 0)
	if err != nil {
		return nil, refuse(pb.Code_BAD_REQUEST, "a transaction's recovery duration is 0 to %d hours", invisibleMax/time.Hour)
	}
	position, err := bus.Transactions(k.queues).Prepare(sc, &bus.Half{
		Topic: topic, Partition: -1, Group: topic, ID: p.MessageId, CheckAfter: wait, Body: m.Body, Headers: m.Headers,
	})
	if err != nil {
		return nil, err
	}
	k.nc.Counters.MessagesIn.Add(1)
	return &pb.SendMessageResponse{Status: statusOf(nil), Entries: []*pb.SendResultEntry{
		{Status: statusOf(nil), MessageId: p.MessageId, TransactionId: strconv.FormatInt(position, 10)},
	}}, nil
}

func (k *call) endTransaction(r *pb.EndTransactionRequest) (proto.Message, error) {
	position, err := strconv.ParseInt(r.TransactionId, 10, 64)
	if err != nil {
		return nil, errTransactionID
	}
	switch r.Resolution {
	case pb.TransactionResolution_COMMIT, pb.TransactionResolution_ROLLBACK:
		err = bus.Transactions(k.queues).End(k.sc, position, r.MessageId, r.Resolution == pb.TransactionResolution_COMMIT)
	default: // the producer does not know yet, and is asked again
		k.client.ChargeRequest(0)
	}
	if errors.Is(err, bus.ErrReceipt) {
		err = errTransactionID
	}
	return &pb.StatusResponse{Status: statusOf(nil)}, err
}

// commands is the broker's side of a Telemetry stream. The call's own task writes the settings to it, and other tasks
// write the checks of unfinished transactions. The semaphore admits one write at a time, and closed stops those that
// come after the call has ended, when the stream may no longer be used.
type commands struct {
	call    *call
	writing host.Semaphore // held for each write; guards closed
	closed  bool
	undo    []func() // ends what listen has begun; only the call's task uses it
}

func (c *commands) send(sc *host.Scope, command *pb.TelemetryCommand) error {
	if err := c.writing.Acquire(sc, 1); err != nil {
		return err
	}
	defer c.writing.Release(1)
	if c.closed {
		return errGone
	}
	// The call's own task may be reading, so the write has its own memory and bill.
	k := &call{conn: c.call.conn, stream: c.call.stream, sc: sc, memory: c.call.memory, client: c.call.client}
	defer k.bill()
	command.Status = statusOf(nil)
	return k.write(command)
}

// listen replaces the topics whose checks the client gets.
func (c *commands) listen(topics []*pb.Resource) error {
	k := c.call
	c.stopListening()
	if bytes := listenBytes * int64(len(topics)-listensAdmitted); bytes > 0 {
		memory := k.calls.For(frontend.OwnersOf(k.client, ""))
		if !memory.Fits(bytes) {
			return errBusy
		}
		memory.Add(bytes)
		c.undo = append(c.undo, func() { memory.Add(-bytes) })
	}
	seen := map[string]bool{}
	for _, topic := range topics {
		name, err := topicOf(topic)
		if err != nil || seen[name] { // a route or a send reports an illegal name
			continue
		}
		seen[name] = true
		c.undo = append(c.undo, bus.Transactions(k.queues).Listen(name, func(sc *host.Scope, check *bus.Check) bool {
			return check.Topic == name && c.send(sc, checkCommand(topic, check)) == nil
		}))
	}
	return nil
}

func (c *commands) stopListening() {
	for _, undo := range c.undo {
		undo()
	}
	c.undo = nil
}

// close waits for a write in progress even if the call is canceled, because none may outlast it.
func (c *commands) close() {
	c.stopListening()
	if c.writing.Acquire(nil, 1) == nil {
		c.closed = true
		c.writing.Release(1)
	}
}

func checkCommand(topic *pb.Resource, check *bus.Check) *pb.TelemetryCommand {
	m := messageOf(topic, "", &bus.Delivery{Body: check.Body, Headers: check.Headers, SentAt: check.SentAt})
	system := m.SystemProperties
	system.MessageType, system.MessageId, system.ReceiptHandle = pb.MessageType_TRANSACTION, check.ID, ""
	return &pb.TelemetryCommand{RecoverOrphanedTransactionCommand: &pb.RecoverOrphanedTransactionCommand{
		Message: m, TransactionId: strconv.FormatInt(check.Position, 10),
	}}
}
