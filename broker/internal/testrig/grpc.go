package testrig

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/broker/usage"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// NewRocketMQCluster has two brokers. Clients that need no login are super users.
func NewRocketMQCluster(t *testing.T) *Cluster {
	r := NewCluster(t, 0)
	for range 2 {
		m := r.Add()
		m.Configure = func(_ host.Host, c *broker.Config, s objectstore.Store) objectstore.Store {
			c.Authorization, c.RequestMemory = Enforcing, 8<<20
			c.Listeners.GRPC, c.Listeners.SASL.AccessKeyRoot = simgrpc.Transport{}, "root"
			login := broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}}
			c.Listeners.More = []broker.Listener{{Name: "USERS", Listen: fmt.Sprintf("b%d:9095", m.ID), Security: login}}
			c.Listeners.RocketMQ = []broker.Listener{
				{Listen: ":" + GRPCPort}, {Name: "SIGNED", Listen: ":" + SignedGRPCPort, Security: login},
			}
			c.Listeners.Remoting = []broker.Listener{
				{Listen: ":" + RemotingPort}, {Name: "SIGNED-REMOTING", Listen: ":" + SignedRemotingPort, Security: login},
			}
			return s
		}
		r.Start(m)
		r.AwaitServing(m)
	}
	r.Do(r.Broker(1), func(c *Client) { c.Must(c.Host.Sleep(c.Scope, time.Second)) })
	return r
}

// GRPCClient is one RocketMQ client, in the group "g" of Topic.
type GRPCClient struct {
	*Client
	Header       map[string]string
	Topic, Group *pb.Resource
	Filter       string
	Attempt      string
	Timeout      time.Duration // of each call
	Push         bool
	Open         time.Duration // for how long a stream stays open
	Used         usage.Counts  // by its calls, as billing counts them
}

// GRPC returns a client of another port of the same broker.
func (c *Client) GRPC(port string) *GRPCClient {
	return &GRPCClient{Client: c.At(port), Topic: &pb.Resource{Name: Topic}, Group: &pb.Resource{Name: "g"}}
}

func (k *GRPCClient) Sign(key AccessKey, at time.Time) {
	stamp, mac := at.UTC().Format("20060102T150405Z"), hmac.New(sha1.New, []byte(key.Secret))
	mac.Write([]byte(stamp))
	k.Header = map[string]string{"X-Mq-Date-Time": stamp, "Authorization": fmt.Sprintf(
		"MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%X", key.ID, mac.Sum(nil))}
}

// CallRaw dials again if the broker has closed a connection that was silent.
func (k *GRPCClient) CallRaw(method string, request []byte) simgrpc.Response {
	for again := k.Conn != nil; ; again = false {
		k.Connect()
		k.Conn.SetDeadlines(k.Host.Now().Add(time.Minute), 0)
		response, err := simgrpc.Do(k.Conn, simgrpc.Request{
			Method: "/apache.rocketmq.v2.MessagingService/" + method, Header: k.Header, Message: request, Open: k.Open,
			Timeout: k.Timeout,
		})
		if err == nil || !again {
			k.Must(err)
			k.Used.Requests++
			k.Used.BytesIn += uint64(len(request))
			k.Used.BytesOut += uint64(len(bytes.Join(response.Messages, nil)))
			return response
		}
		k.Close()
	}
}

func (k *GRPCClient) Call(method string, request proto.Message) simgrpc.Response {
	wire, err := proto.Marshal(request)
	k.Must(err)
	return k.CallRaw(method, wire)
}

// StatusIn returns the code and the text of a response.
func (k *GRPCClient) StatusIn(response simgrpc.Response) string {
	if len(response.Messages) == 0 {
		return response.Message
	}
	var first pb.StatusResponse
	k.Must(proto.Unmarshal(response.Messages[0], &first))
	return first.Status.Code.String() + ": " + first.Status.Message
}

const GRPCOK = "OK: OK"

func (k *GRPCClient) Route() string {
	endpoints := &pb.Endpoints{Addresses: []*pb.Address{{Host: "b1", Port: 8081}}}
	return k.StatusIn(k.Call("QueryRoute", &pb.QueryRouteRequest{Topic: k.Topic, Endpoints: endpoints}))
}

// Send sends "body" or "group=body", whose first letter is its tag, and returns the status.
func (k *GRPCClient) Send(body string, changes ...func(*pb.Message)) string {
	system := &pb.SystemProperties{MessageId: "id", Tag: body[:1]}
	if group, _, ordered := strings.Cut(body, "="); ordered {
		system.MessageGroup = group
	}
	m := &pb.Message{Topic: k.Topic, Body: []byte(body), SystemProperties: system}
	for _, change := range changes {
		change(m)
	}
	return k.StatusIn(k.Call("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{m}}))
}

func (k *GRPCClient) SendAll(bodies ...string) {
	k.T.Helper()
	for _, body := range bodies {
		assert.Equal(k.T, GRPCOK, k.Send(body))
	}
}

func (k *GRPCClient) ReceiveRequest(waitSeconds int64) *pb.ReceiveMessageRequest {
	return &pb.ReceiveMessageRequest{
		Group: k.Group, MessageQueue: &pb.MessageQueue{Topic: k.Topic}, BatchSize: 32, AutoRenew: k.Push,
		AttemptId:         k.Attempt,
		FilterExpression:  &pb.FilterExpression{Type: pb.FilterType_TAG, Expression: k.Filter},
		InvisibleDuration: &pb.Time{Seconds: 600}, LongPollingTimeout: &pb.Time{Seconds: waitSeconds},
	}
}

// Expect receives, and requires each "body#attempt".
func (k *GRPCClient) Expect(waitSeconds int64, want ...string) (messages []*pb.SystemProperties) {
	k.T.Helper()
	response := k.Call("ReceiveMessage", k.ReceiveRequest(waitSeconds))
	assert.Regexp(k.T, "^(OK|MESSAGE_NOT_FOUND):", k.StatusIn(response))
	var got []string
	for _, wire := range response.Messages {
		var r pb.ReceiveMessageResponse
		k.Must(proto.Unmarshal(wire, &r))
		if m := r.Message; m != nil {
			got = append(got, fmt.Sprintf("%.20s#%d", m.Body, m.SystemProperties.DeliveryAttempt))
			messages = append(messages, m.SystemProperties)
		}
	}
	k.Client.Expect(assert.Equal(k.T, want, got), "the expected messages are received")
	return messages
}

func (k *GRPCClient) Ack(m *pb.SystemProperties) string {
	return k.StatusIn(k.Call("AckMessage", &pb.AckMessageRequest{
		Topic: k.Topic, Group: k.Group, Entries: []*pb.AckMessageEntry{{ReceiptHandle: m.ReceiptHandle}},
	}))
}

func (k *GRPCClient) Retry(m *pb.SystemProperties, seconds int64) string {
	return k.StatusIn(k.Call("ChangeInvisibleDuration", &pb.ChangeInvisibleDurationRequest{
		Topic: k.Topic, Group: k.Group, ReceiptHandle: m.ReceiptHandle, InvisibleDuration: &pb.Time{Seconds: seconds},
	}))
}

// Stay keeps the connection open for a time.
func (k *GRPCClient) Stay(d time.Duration) {
	for until := k.Host.Now().Add(d); k.Host.Now() < until; k.Must(k.Host.Sleep(k.Scope, 4*time.Second)) {
		assert.Equal(k.T, GRPCOK, k.StatusIn(k.Call("Heartbeat", &pb.HeartbeatRequest{})))
	}
}

// Prepare sends a half message, and returns its commit.
func (k *GRPCClient) Prepare(body string, checkAfterSeconds int64) *pb.EndTransactionRequest {
	response := k.Call("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
		Topic: k.Topic, Body: []byte(body), SystemProperties: &pb.SystemProperties{
			MessageId: body, MessageType: pb.MessageType_TRANSACTION,
			OrphanedTransactionRecoveryDuration: &pb.Time{Seconds: checkAfterSeconds},
		},
	}}})
	k.Client.Expect(assert.Equal(k.T, GRPCOK, k.StatusIn(response)), "the half message is stored")
	var sent pb.SendMessageResponse
	k.Must(proto.Unmarshal(response.Messages[0], &sent))
	return &pb.EndTransactionRequest{
		MessageId: body, TransactionId: sent.Entries[0].TransactionId, Resolution: pb.TransactionResolution_COMMIT,
	}
}

func (k *GRPCClient) End(r *pb.EndTransactionRequest) string {
	return k.StatusIn(k.Call("EndTransaction", r))
}

// Checks is a producer for some time, and returns the bodies that it is asked about.
func (k *GRPCClient) Checks(open time.Duration) (bodies []string) {
	k.Open = open
	settings := &pb.Settings{Publishing: &pb.Publishing{Topics: []*pb.Resource{k.Topic}}}
	for _, wire := range k.Call("Telemetry", &pb.TelemetryCommand{Settings: settings}).Messages[1:] {
		var command pb.TelemetryCommand
		k.Must(proto.Unmarshal(wire, &command))
		bodies = append(bodies, string(command.RecoverOrphanedTransactionCommand.Message.Body))
	}
	return bodies
}
