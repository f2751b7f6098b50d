package rocketmq_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirmq/weir/broker/internal/testrig"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/harness/optiontable"
)

// grpcOptions has the fields of RocketMQ's requests. The value #N is for field number N, which weir does not decode.
var grpcOptions = []optiontable.Row{
	optiontable.Honours("", []optiontable.Trial{
		{`Resource.name="?"`, "ILLEGAL_TOPIC"}, {"Endpoints.scheme=3", "scheme:3"}, {`Address.host="h"`, `host:"h"`},
		{"Address.port=7", "port:7"}, {`Message.body="other"`, `body:"other"`}, {`Property.key="k2"`, `key:"k2"`},
		{`Property.value="v2"`, `value:"v2"`}, {`SystemProperties.tag="t"`, `tag:"t"`},
		{`SystemProperties.keys="k"`, `keys:"k"`}, {`SystemProperties.message_id="m"`, `^Receive.*message_id:"m"`},
		{"SystemProperties.body_encoding=GZIP", "GZIP"}, {"SystemProperties.message_type=TRANSACTION", noneReceived},
		{"SystemProperties.born_timestamp={seconds:77}", "seconds:77"}, {`SystemProperties.born_host="h"`, `born_host:"h"`},
		{"SystemProperties.delivery_timestamp={seconds:99999999999}", "ILLEGAL_DELIVERY_TIME"},
		{`SystemProperties.message_group="g"`, `message_group:"g"`}, {`SystemProperties.trace_context="c"`, `context:"c"`},
		{"SystemProperties.orphaned_transaction_recovery_duration={seconds:99999}", "recovery duration"},
	}),
	optiontable.Honours("It is returned, but as in RocketMQ's proxy it is no part of a name",
		[]optiontable.Trial{{`Resource.resource_namespace="n"`, `namespace:"n"`}}),
	optiontable.Disregards("The broker sets these on delivery. RocketMQ's proxy does not verify a digest either",
		`SystemProperties.body_digest={checksum:"x"} SystemProperties.store_timestamp={seconds:1}
		SystemProperties.store_host=#10 SystemProperties.receipt_handle="x" SystemProperties.queue_id=3
		SystemProperties.queue_offset=9 SystemProperties.invisible_duration=#15 SystemProperties.delivery_attempt=5
		SystemProperties.dead_letter_queue={topic:"x"}`),
	optiontable.Refuses(
		"Lite topics, priorities, the client types of pull and lite consumers, and a retry that does not count as an "+
			"attempt. Its message stays with the group", []optiontable.Trial{
			{`SystemProperties.lite_topic="x"`, "^Send.*UNSUPPORTED"}, {"SystemProperties.priority=1", "^Send.*UNSUPPORTED"},
			{"HeartbeatRequest.client_type=PULL_CONSUMER", "^Heartbeat UNSUPPORTED"},
			{"Settings.client_type=LITE_PUSH_CONSUMER", "^Telemetry UNSUPPORTED"},
			{"ChangeInvisibleDurationRequest.suspend=true", "^Change.*UNSUPPORTED"},
		}),
	optiontable.Honours("", []optiontable.Trial{
		{"FilterExpression.type=SQL", "ILLEGAL_FILTER"}, {`FilterExpression.expression="x"`, noneReceived},
		{"ReceiveMessageRequest.batch_size=9", "^received 2"},
		{"ReceiveMessageRequest.invisible_duration={seconds:1}", "ILLEGAL_INVISIBLE_TIME"},
		{"ReceiveMessageRequest.auto_renew=true", "^after termination 1"},
		{`ReceiveMessageRequest.attempt_id="a" auto_renew:true`, "^repeated 1"},
		{"ReceiveMessageRequest.long_polling_timeout={seconds:3}", "^waited 3s"},
		{`AckMessageEntry.receipt_handle="x"`, "^Ack.*INVALID_RECEIPT"},
		{`ChangeInvisibleDurationRequest.receipt_handle="x"`, "^Change.*INVALID_RECEIPT"},
		{"ChangeInvisibleDurationRequest.invisible_duration={seconds:99999}", "^Change.*ILLEGAL_INVISIBLE"},
		{`ForwardMessageToDeadLetterQueueRequest.receipt_handle="x"`, "^Forward.*INVALID_RECEIPT"},
		{`EndTransactionRequest.message_id="x"`, "^End.*INVALID_TRANSACTION"},
		{`EndTransactionRequest.transaction_id="x"`, "^End.*INVALID_TRANSACTION"},
		{"EndTransactionRequest.resolution=ROLLBACK", "^committed 0"},
	}),
	optiontable.Disregards("They repeat the route, in which one queue stands for the whole topic",
		`MessageQueue.id=2 MessageQueue.permission=READ_WRITE MessageQueue.broker={name:"x"}
		MessageQueue.accept_message_types=FIFO`),
	optiontable.Disregards("The receipt handle or the transaction's id identifies the message",
		`AckMessageEntry.message_id="x" AckMessageEntry.lite_topic=#3 ChangeInvisibleDurationRequest.message_id=#5
		ChangeInvisibleDurationRequest.lite_topic=#6 ForwardMessageToDeadLetterQueueRequest.message_id=#4
		ForwardMessageToDeadLetterQueueRequest.delivery_attempt=#5 ForwardMessageToDeadLetterQueueRequest.lite_topic=#7
		ForwardMessageToDeadLetterQueueRequest.max_delivery_attempts=#6 EndTransactionRequest.topic=#1
		EndTransactionRequest.source=#5 EndTransactionRequest.trace_context=#6`),
	optiontable.Disregards("The broker tells these to the client, from its limits and the "+
		"[group's settings](../use/rocketmq.md#consumer-groups)",
		`Settings.backoff_policy={max_attempts:2} Settings.metric={} Publishing.max_body_size=1
		Publishing.validate_message_type=true Subscription.fifo=#3 Subscription.receive_batch_size=1
		Subscription.long_polling_timeout={seconds:1} Subscription.lite_subscription_quota=#6
		Subscription.max_lite_topic_size=#7`),
	optiontable.Disregards("They describe the client. Each receive has its own group, filter and deadline",
		`Settings.access_point=#2 Settings.request_timeout=#4 Settings.user_agent=#7 Settings.client_properties=#9
		Subscription.subscriptions=#2 HeartbeatRequest.group=#1 NotifyClientTerminationRequest.group={name:"x"}`),
	optiontable.Disregards("Answers to commands that weir never sends, and the broker's own commands",
		`TelemetryCommand.status={} TelemetryCommand.thread_stack_trace=#3 TelemetryCommand.verify_message_result=#4
		TelemetryCommand.recover_orphaned_transaction_command={}`),
}

const noneReceived = "^received 0"

type grpcScenario struct {
	optiontable.Transcript
	k      *testrig.GRPCClient
	name   string
	option optiontable.Given
}

// apply sets the option in each message of its type. In the run without options, it requires that every field is
// listed, or is a message whose fields are.
func (s *grpcScenario) apply(m protoreflect.Message) {
	o, kind := s.option, string(m.Descriptor().Name())
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case f.Message() == nil || f.Message().Name() == "Time" || !m.Has(f):
			if o == (optiontable.Given{}) {
				assert.Contains(s.k.T, optiontable.Names(grpcOptions...), kind+"."+string(f.Name()))
			}
		case f.IsList():
			for n := range m.Get(f).List().Len() {
				s.apply(m.Get(f).List().Get(n).Message())
			}
		default:
			s.apply(m.Get(f).Message())
		}
	}
	if kind != o.Place {
		return
	}
	s.Sent = true
	var number protowire.Number
	if _, err := fmt.Sscanf(o.Value, "#%d", &number); err == nil {
		assert.Nil(s.k.T, fields.ByNumber(number), o.Name)
		m.SetUnknown(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), "x"))
		return
	}
	patch := m.New().Interface()
	s.k.Must(prototext.Unmarshal([]byte(o.Name+":"+o.Value), patch))
	proto.Merge(m.Interface(), patch)
}

// ask decodes the first message of the response into first, unless that is nil, and returns all of them.
func (s *grpcScenario) ask(method string, request, first proto.Message, text string) [][]byte {
	s.k.Must(prototext.Unmarshal([]byte(strings.ReplaceAll(text, "NAME", `{name:"`+s.name+`"}`)), request))
	s.apply(request.ProtoReflect())
	response := s.k.Call(method, request)
	s.Note(method, s.k.StatusIn(response))
	if first != nil && len(response.Messages) > 0 {
		s.k.Must(proto.Unmarshal(response.Messages[0], first))
	}
	return response.Messages
}

// receive returns the receipt handle of the last message, as a field.
func (s *grpcScenario) receive(step string) (handle string) {
	count := 0
	for _, encoded := range s.ask("ReceiveMessage", &pb.ReceiveMessageRequest{}, nil, `group NAME batch_size:1
		message_queue{topic NAME} filter_expression{} invisible_duration{seconds:600} long_polling_timeout{seconds:1}`) {
		var r pb.ReceiveMessageResponse
		s.k.Must(proto.Unmarshal(encoded, &r))
		if system := r.Message.GetSystemProperties(); system != nil {
			handle = fmt.Sprintf("receipt_handle:%q", system.ReceiptHandle)
			system.ReceiptHandle = ""
			system.StoreTimestamp = nil
			s.Note("Received", r.Message)
			count++
		}
	}
	s.Note(step, count)
	return handle
}

func (s *grpcScenario) run() {
	const (
		both      = "topic NAME group NAME "
		endpoints = `endpoints{addresses{host:"b1"}}`
		message   = `messages{topic NAME user_properties{key:"k"} ` +
			`system_properties{message_id:"id" born_timestamp{seconds:1} message_type:%s}}`
	)
	var route pb.QueryRouteResponse
	var settings pb.TelemetryCommand
	var half pb.SendMessageResponse
	s.ask("QueryRoute", &pb.QueryRouteRequest{}, &route, "topic NAME "+endpoints)
	s.ask("QueryAssignment", &pb.QueryAssignmentRequest{}, nil, both+endpoints)
	s.ask("Heartbeat", &pb.HeartbeatRequest{}, nil, "")
	s.ask("Telemetry", &pb.TelemetryCommand{}, &settings, "settings{publishing{topics NAME} subscription{group NAME}}")
	s.Note("told", &route, &settings)
	s.ask("SendMessage", &pb.SendMessageRequest{}, nil, fmt.Sprintf(message+message, "NORMAL", "NORMAL"))
	handle := s.receive("received")
	s.ask("ChangeInvisibleDuration", &pb.ChangeInvisibleDurationRequest{}, nil,
		both+"invisible_duration{seconds:60} "+handle)
	s.ask("AckMessage", &pb.AckMessageRequest{}, nil, both+"entries{"+handle+"}")
	handle = s.receive("next")
	began := s.k.Host.Now()
	s.receive("repeated")
	s.Note("waited", s.k.Host.Now().Sub(began).Round(time.Second))
	s.ask("NotifyClientTermination", &pb.NotifyClientTerminationRequest{}, nil, "")
	s.receive("after termination")
	s.ask("ForwardMessageToDeadLetterQueue", &pb.ForwardMessageToDeadLetterQueueRequest{}, nil, both+handle)
	s.ask("SendMessage", &pb.SendMessageRequest{}, &half, fmt.Sprintf(message, "TRANSACTION"))
	for _, entry := range half.Entries {
		s.ask("EndTransaction", &pb.EndTransactionRequest{}, nil,
			fmt.Sprintf(`message_id:"id" transaction_id:%q resolution:COMMIT`, entry.TransactionId))
	}
	s.receive("committed")
}

func TestOptionTableOfGRPC(t *testing.T) {
	optiontable.AssertDocumented(t, "rocketmq-options.md", "grpc", grpcOptions)
	for rows := range slices.Chunk(grpcOptions, 4) {
		r := testrig.NewRocketMQCluster(t)
		optiontable.Try(t, rows, func(name string, o optiontable.Given) *optiontable.Transcript {
			s := &grpcScenario{name: name, option: o}
			r.Do(r.Broker(1), func(c *testrig.Client) {
				s.k = c.GRPC(testrig.GRPCPort)
				defer s.k.Close()
				s.run()
			})
			return &s.Transcript
		})
	}
}
