package queueclient

import (
	"fmt"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/sim/messaging/remotingconn"
)

// halfProducer makes the requests of transactions in one protocol. Each method reports whether it has succeeded.
type halfProducer interface {
	prepare(t *transaction) bool // sets its id
	end(t *transaction, commit bool) bool
	awaitChecks(open time.Duration) ([]halfCheck, bool)
}

// halfCheck is the transaction that a broker asks about.
type halfCheck struct{ name, id string }

// producer draws a protocol for one step. Both are in the producer group that has the topic's name.
func (c Transactor) producer() halfProducer {
	return pick[halfProducer](c.Rand, grpcProducer(c), remotingProducer(c))
}

type grpcProducer Transactor

func (c grpcProducer) prepare(t *transaction) bool {
	responses, res := c.grpc("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
		Topic: &pb.Resource{Name: c.transactions.to.Name}, Body: []byte(t.name),
		SystemProperties: &pb.SystemProperties{MessageId: t.name, MessageType: pb.MessageType_TRANSACTION},
	}}}, 0)
	if !c.expect("sending a half message", res) {
		return false
	}
	var sent pb.SendMessageResponse
	if proto.Unmarshal(responses[0], &sent) != nil || len(sent.Entries) != 1 || sent.Entries[0].TransactionId == "" {
		c.w.Fail("a half message has the response %v", &sent)
		return false
	}
	t.id = sent.Entries[0].TransactionId
	return true
}

func (c grpcProducer) end(t *transaction, commit bool) bool {
	r := &pb.EndTransactionRequest{MessageId: t.name, TransactionId: t.id, Resolution: pb.TransactionResolution_ROLLBACK}
	if commit {
		r.Resolution = pb.TransactionResolution_COMMIT
	}
	_, res := c.grpc("EndTransaction", r, 0)
	return c.expect("ending the transaction of "+t.name, res)
}

func (c grpcProducer) awaitChecks(open time.Duration) (checks []halfCheck, ok bool) {
	settings := &pb.Settings{Publishing: &pb.Publishing{Topics: []*pb.Resource{{Name: c.transactions.to.Name}}}}
	commands, res := c.grpc("Telemetry", &pb.TelemetryCommand{Settings: settings}, open)
	for _, wire := range commands {
		var command pb.TelemetryCommand
		if proto.Unmarshal(wire, &command) == nil && command.RecoverOrphanedTransactionCommand != nil {
			asked := command.RecoverOrphanedTransactionCommand
			checks = append(checks, halfCheck{string(asked.Message.GetBody()), asked.TransactionId})
		}
	}
	return checks, c.expect("waiting for checks", res)
}

type remotingProducer Transactor

func (c remotingProducer) ask(code int, body string, fields ...any) (remotingconn.Frame, bool) {
	f, reply := c.Remoting(code, []byte(body), 0, fields...)
	return f, c.expect(fmt.Sprint("remoting request ", code, fields), result{reply.Outcome, reply.Code, reply.Text})
}

func (c remotingProducer) prepare(t *transaction) bool {
	defer c.Close() // or it would get checks that nobody reads
	topic := c.transactions.to.Name
	f, ok := c.ask(remotingconn.SendMessageV2, t.name, "b", topic, "e", 0,
		"i", "TRAN_MSG\x01true\x02PGROUP\x01"+topic+"\x02UNIQ_KEY\x01"+t.name)
	if !ok {
		return false
	}
	var address, position uint64
	if _, err := fmt.Sscanf(f.Fields["msgId"], "%16X%16X", &address, &position); err != nil {
		c.w.Fail("a half message has the response %v", f.Fields)
		return false
	}
	t.id = strconv.FormatUint(position, 10)
	return true
}

// end asks for a response, unlike real clients, so that the checker knows when the outcome is durable.
func (c remotingProducer) end(t *transaction, commit bool) bool {
	outcome := 12
	if commit {
		outcome = 8
	}
	_, ok := c.ask(remotingconn.EndTransaction, "", "commitLogOffset", t.id, "msgId", t.name, "commitOrRollback", outcome)
	if ok {
		c.w.Count(WorkRemotingEnds)
	}
	return ok
}

func (c remotingProducer) awaitChecks(open time.Duration) (checks []halfCheck, _ bool) {
	defer c.Close()
	group := c.transactions.to.Name
	heartbeat := fmt.Sprintf(`{"clientID":"sim","producerDataSet":[{"groupName":%q}]}`, group)
	joined, ok := c.ask(remotingconn.Heartbeat, heartbeat)
	if !ok || c.Host.Sleep(c.Scope, open) != nil {
		return nil, false
	}
	left, ok := c.ask(remotingconn.UnregisterClient, "", "producerGroup", group)
	for _, f := range append(joined.Checks, left.Checks...) {
		checks = append(checks, halfCheck{f.Messages()[0].Body, f.Fields["commitLogOffset"]})
		c.w.Count(WorkRemotingChecks)
	}
	return checks, ok
}
