package lean

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/grpcwire"
)

// RocketMQName is the topic and the consumer group of both RocketMQ drivers. RocketMQ's own server must be given them
// beforehand.
const RocketMQName = "bench"

// rocketMQBatch is the most messages that one receive returns.
const rocketMQBatch = 32

// messageIDs makes the IDs of messages unique across the runs of a process.
var messageIDs atomic.Int64

// RocketMQ returns a driver for the gRPC protocol. As the official clients do, it makes a call for each send and each
// acknowledgement, and all calls share one connection.
func RocketMQ(l Load) loadgen.Driver {
	return loadgen.NewDriver(func(c *loadgen.Clients) (senders []loadgen.Producer, _ error) {
		client, err := dialRocketMQ(c, l.Addr)
		if err != nil {
			return nil, err
		}
		if l.Consumers > 0 {
			if err := client.announce(); err != nil {
				return nil, err
			}
		}
		for range l.Consumers {
			c.Repeat(func() error { return client.receiveAndAcknowledge(c.Recorder) })
		}
		for range l.Senders {
			senders = append(senders, c.Blocking(1, client.send))
		}
		return senders, nil
	})
}

type rocketClient struct {
	ctx          context.Context
	addr         string
	transport    *http.Transport
	topic, group *pb.Resource
}

func framed(request proto.Message) []byte {
	wire := binary.BigEndian.AppendUint32([]byte{0}, uint32(proto.Size(request)))
	wire, _ = proto.MarshalOptions{}.MarshalAppend(wire, request) // its strings are UTF-8
	return wire
}

// start makes a call, and returns its response unless that is only an error.
func (c *rocketClient) start(method, timeout string, body io.Reader) (io.ReadCloser, error) {
	url := "http://" + c.addr + "/apache.rocketmq.v2.MessagingService/" + method
	req, err := http.NewRequestWithContext(c.ctx, http.MethodPost, url, body)
	if err != nil {
		return nil, err
	}
	req.Header = http.Header{
		"Content-Type": {"application/grpc"}, "Te": {"trailers"}, "Grpc-Timeout": {timeout}, "X-Mq-Client-Id": {"bench"},
		"X-Mq-Language": {"JAVA"}, "X-Mq-Client-Version": {"5.2.2"},
	}
	resp, err := c.transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	if status := resp.Header.Get("Grpc-Status"); status != "" {
		return nil, fmt.Errorf("%s: status %s: %s", method, status, resp.Header.Get("Grpc-Message"))
	}
	return resp.Body, nil
}

// announce repeats a consumer's settings on a Telemetry stream, without which RocketMQ forgets the client.
func (c *rocketClient) announce() error {
	settings := framed(&pb.TelemetryCommand{Settings: &pb.Settings{
		ClientType: pb.ClientType_SIMPLE_CONSUMER, Subscription: &pb.Subscription{Group: c.group},
	}})
	body, stream := io.Pipe()
	context.AfterFunc(c.ctx, func() { _ = stream.Close() })
	go func() {
		for _, err := stream.Write(settings); err == nil; _, err = stream.Write(settings) {
			select {
			case <-c.ctx.Done():
			case <-time.After(10 * time.Second):
			}
		}
	}()
	responses, err := c.start("Telemetry", "1H", body)
	if err == nil {
		_, err = responses.Read(make([]byte, 1))
	}
	return err
}

// call returns the messages of a response whose status is no error.
func (c *rocketClient) call(method string, request proto.Message) (messages [][]byte, _ error) {
	body, err := c.start(method, "30S", bytes.NewReader(framed(request)))
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()
	wire, err := io.ReadAll(body)
	for err == nil && len(wire) > 0 {
		end := grpcwire.PrefixBytes + binary.BigEndian.Uint32(wire[1:])
		messages, wire = append(messages, wire[grpcwire.PrefixBytes:end]), wire[end:]
	}
	var first pb.StatusResponse
	if len(messages) > 0 {
		err = proto.Unmarshal(messages[0], &first)
	}
	if code := first.Status.GetCode(); code != pb.Code_OK && code != pb.Code_MESSAGE_NOT_FOUND {
		return nil, fmt.Errorf("%s: %v, %v", method, first.Status, err)
	}
	return messages, nil
}

// together runs n calls at once, and returns an error of theirs.
func together(n int, call func(i int) error) error {
	var calls sync.WaitGroup
	var failure atomic.Pointer[error]
	for i := range n {
		calls.Go(func() {
			if err := call(i); err != nil {
				failure.Store(&err)
			}
		})
	}
	calls.Wait()
	if err := failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (c *rocketClient) send(m loadgen.Message) error {
	system := &pb.SystemProperties{MessageId: fmt.Sprintf("%034X", messageIDs.Add(1)), MessageType: pb.MessageType_NORMAL}
	_, err := c.call("SendMessage", &pb.SendMessageRequest{
		Messages: []*pb.Message{{Topic: c.topic, SystemProperties: system, Body: m.Body()}},
	})
	return err
}

func (c *rocketClient) receiveAndAcknowledge(rec *loadgen.Recorder) error {
	responses, err := c.call("ReceiveMessage", &pb.ReceiveMessageRequest{
		Group: c.group, MessageQueue: &pb.MessageQueue{Topic: c.topic, Id: -1}, BatchSize: rocketMQBatch,
		FilterExpression:  &pb.FilterExpression{Type: pb.FilterType_TAG, Expression: "*"},
		InvisibleDuration: &pb.Time{Seconds: 60}, LongPollingTimeout: &pb.Time{Seconds: 5},
	})
	if err != nil {
		return err
	}
	return together(len(responses), func(i int) error {
		var r pb.ReceiveMessageResponse
		if err := proto.Unmarshal(responses[i], &r); err != nil || r.Message == nil {
			return err
		}
		rec.ReceivedBody(r.Message.Body)
		system := r.Message.SystemProperties
		entry := &pb.AckMessageEntry{MessageId: system.MessageId, ReceiptHandle: system.ReceiptHandle}
		_, err := c.call("AckMessage",
			&pb.AckMessageRequest{Topic: c.topic, Group: c.group, Entries: []*pb.AckMessageEntry{entry}})
		return err
	})
}

func dialRocketMQ(clients *loadgen.Clients, addr string) (*rocketClient, error) {
	name := &pb.Resource{Name: RocketMQName}
	c := &rocketClient{ctx: clients.Context, addr: addr, topic: name, group: name}
	c.transport = &http.Transport{Protocols: &http.Protocols{}, MaxConnsPerHost: 1, DisableCompression: true}
	c.transport.Protocols.SetUnencryptedHTTP2(true)
	clients.Defer(c.transport.CloseIdleConnections)
	endpoints := &pb.Endpoints{Scheme: 1, Addresses: []*pb.Address{{Host: "127.0.0.1", Port: 1}}} // which nobody dials
	return c, clients.Await(c.ctx, "the topic to have a route", func() bool {
		_, err := c.call("QueryRoute", &pb.QueryRouteRequest{Topic: c.topic, Endpoints: endpoints})
		return err == nil
	})
}
