package broker_test

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
	"github.com/weirmq/weir/internal/usage"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/objectstore"
)

// The ports of rocketCluster.
const rocketPort, signedRocketPort = "8081", "8082"

// rocketCluster has two brokers. Clients that need no login are super users.
func rocketCluster(t *testing.T, level metadata.Level) *cluster {
	r := newCluster(t, 0)
	for range 2 {
		m := r.add()
		m.shape = func(_ host.Host, c *broker.Config, s objectstore.Store) objectstore.Store {
			c.Authorization, c.RequestMemory = enforcing, 8<<20
			c.Listeners.GRPC, c.Listeners.SASL.AccessKeyRoot = simgrpc.Transport{}, "root"
			login := broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}}
			c.Listeners.More = []broker.Listener{{Name: "USERS", Listen: fmt.Sprintf("b%d:9095", m.id), Security: login}}
			c.Listeners.RocketMQ = []broker.Listener{
				{Listen: ":" + rocketPort}, {Name: "SIGNED", Listen: ":" + signedRocketPort, Security: login},
			}
			c.Listeners.Remoting = []broker.Listener{
				{Listen: ":" + remotingPort}, {Name: "SIGNED-REMOTING", Listen: ":" + signedRemotingPort, Security: login},
			}
			return s
		}
		r.begin(m)
		r.serves(m)
	}
	require.NoError(t, r.w.Do(r.control, func(_ host.Host, sc *host.Scope) error { return r.up.Upgrade(sc, level) }))
	r.do(r.broker(1), func(c *wire) { c.must(c.h.Sleep(c.sc, time.Second)) })
	return r
}

// rocket is one RocketMQ client, in the group "g" of wireTopic.
type rocket struct {
	*wire
	header       map[string]string
	topic, group *pb.Resource
	filter       string
	attempt      string
	timeout      time.Duration // of each call
	push         bool
	open         time.Duration // for how long a stream stays open
	used         usage.Counts  // by its calls, as billing counts them
}

// rocket returns a client of another port of the same broker.
func (c *wire) rocket(port string) *rocket {
	k := &rocket{wire: c.another(), topic: &pb.Resource{Name: wireTopic}, group: &pb.Resource{Name: "g"}}
	k.addr = c.addr[:strings.IndexByte(c.addr, ':')+1] + port
	return k
}

func (k *rocket) sign(key accessKey, at time.Time) {
	stamp, mac := at.UTC().Format("20060102T150405Z"), hmac.New(sha1.New, []byte(key.secret))
	mac.Write([]byte(stamp))
	k.header = map[string]string{"X-Mq-Date-Time": stamp, "Authorization": fmt.Sprintf(
		"MQv2-HMAC-SHA1 Credential=%s, SignedHeaders=x-mq-date-time, Signature=%X", key.id, mac.Sum(nil))}
}

// callRaw dials again if the broker has closed a connection that was silent.
func (k *rocket) callRaw(method string, request []byte) simgrpc.Response {
	for again := k.conn != nil; ; again = false {
		k.connect()
		k.conn.SetDeadlines(k.h.Now().Add(time.Minute), 0)
		response, err := simgrpc.Do(k.conn, simgrpc.Request{
			Method: "/apache.rocketmq.v2.MessagingService/" + method, Header: k.header, Message: request, Open: k.open,
			Timeout: k.timeout,
		})
		if err == nil || !again {
			k.must(err)
			k.used.Requests++
			k.used.BytesIn += uint64(len(request))
			k.used.BytesOut += uint64(len(bytes.Join(response.Messages, nil)))
			return response
		}
		k.close()
	}
}

func (k *rocket) call(method string, request proto.Message) simgrpc.Response {
	wire, err := proto.Marshal(request)
	k.must(err)
	return k.callRaw(method, wire)
}

// statusIn returns the code and the text of a response.
func (k *rocket) statusIn(response simgrpc.Response) string {
	if len(response.Messages) == 0 {
		return response.Message
	}
	var first pb.StatusResponse
	k.must(proto.Unmarshal(response.Messages[0], &first))
	return first.Status.Code.String() + ": " + first.Status.Message
}

const rocketOK = "OK: OK"

func (k *rocket) route() string {
	endpoints := &pb.Endpoints{Addresses: []*pb.Address{{Host: "b1", Port: 8081}}}
	return k.statusIn(k.call("QueryRoute", &pb.QueryRouteRequest{Topic: k.topic, Endpoints: endpoints}))
}

// send sends "body" or "group=body", whose first letter is its tag, and returns the status.
func (k *rocket) send(body string, changes ...func(*pb.Message)) string {
	system := &pb.SystemProperties{MessageId: "id", Tag: body[:1]}
	if group, _, ordered := strings.Cut(body, "="); ordered {
		system.MessageGroup = group
	}
	m := &pb.Message{Topic: k.topic, Body: []byte(body), SystemProperties: system}
	for _, change := range changes {
		change(m)
	}
	return k.statusIn(k.call("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{m}}))
}

func (k *rocket) sendAll(bodies ...string) {
	k.t.Helper()
	for _, body := range bodies {
		assert.Equal(k.t, rocketOK, k.send(body))
	}
}

func (k *rocket) receiveRequest(waitSeconds int64) *pb.ReceiveMessageRequest {
	return &pb.ReceiveMessageRequest{
		Group: k.group, MessageQueue: &pb.MessageQueue{Topic: k.topic}, BatchSize: 32, AutoRenew: k.push,
		AttemptId:         k.attempt,
		FilterExpression:  &pb.FilterExpression{Type: pb.FilterType_TAG, Expression: k.filter},
		InvisibleDuration: &pb.Time{Seconds: 600}, LongPollingTimeout: &pb.Time{Seconds: waitSeconds},
	}
}

// expect receives, and requires each "body#attempt".
func (k *rocket) expect(waitSeconds int64, want ...string) (messages []*pb.SystemProperties) {
	k.t.Helper()
	response := k.call("ReceiveMessage", k.receiveRequest(waitSeconds))
	assert.Regexp(k.t, "^(OK|MESSAGE_NOT_FOUND):", k.statusIn(response))
	var got []string
	for _, wire := range response.Messages {
		var r pb.ReceiveMessageResponse
		k.must(proto.Unmarshal(wire, &r))
		if m := r.Message; m != nil {
			got = append(got, fmt.Sprintf("%.20s#%d", m.Body, m.SystemProperties.DeliveryAttempt))
			messages = append(messages, m.SystemProperties)
		}
	}
	k.wire.expect(assert.Equal(k.t, want, got), "the expected messages are received")
	return messages
}

func (k *rocket) ack(m *pb.SystemProperties) string {
	return k.statusIn(k.call("AckMessage", &pb.AckMessageRequest{
		Topic: k.topic, Group: k.group, Entries: []*pb.AckMessageEntry{{ReceiptHandle: m.ReceiptHandle}},
	}))
}

func (k *rocket) retry(m *pb.SystemProperties, seconds int64) string {
	return k.statusIn(k.call("ChangeInvisibleDuration", &pb.ChangeInvisibleDurationRequest{
		Topic: k.topic, Group: k.group, ReceiptHandle: m.ReceiptHandle, InvisibleDuration: &pb.Time{Seconds: seconds},
	}))
}

// stay keeps the connection open for a time.
func (k *rocket) stay(d time.Duration) {
	for until := k.h.Now().Add(d); k.h.Now() < until; k.must(k.h.Sleep(k.sc, 4*time.Second)) {
		assert.Equal(k.t, rocketOK, k.statusIn(k.call("Heartbeat", &pb.HeartbeatRequest{})))
	}
}
