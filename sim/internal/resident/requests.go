package resident

import (
	"encoding/json"
	"errors"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	pb "github.com/weirmq/weir/internal/rocketmqpb"
)

// The clients of SQS and RocketMQ, which repeat a refused request on the same connection.

const (
	pollSeconds  = 2
	leaseSeconds = 30
	receiveMax   = 10
	statusOK     = 200
)

type sqsRequest struct {
	QueueName           string `json:",omitempty"`
	QueueURL            string `json:"QueueUrl,omitempty"`
	MessageBody         string `json:",omitempty"`
	ReceiptHandle       string `json:",omitempty"`
	MaxNumberOfMessages int    `json:",omitempty"`
	WaitTimeSeconds     int    `json:",omitempty"`
}

type sqsResponse struct {
	Messages []struct{ ReceiptHandle, Body string }
}

var errConnectionClose = errors.New("the broker sent Connection: close")

func (c *client) callSQS(action string, req sqsRequest) (resp sqsResponse, _ error) {
	if req.QueueName == "" {
		req.QueueURL = "http://weir/000000000000/" + c.app.Name
	}
	body, err := json.Marshal(req)
	if err != nil {
		return resp, err
	}
	c.startRequest()
	got, err := simhttp.NewClient(c.conn).Do(httpwire.Request{
		Method: "POST", Target: "/", Host: c.addr,
		Header: httpwire.Header{"X-Amz-Target": {"AmazonSQS." + action}, "Content-Type": {"application/x-amz-json-1.0"}},
	}, body)
	switch {
	case err != nil:
		return resp, err
	case got.Close:
		return resp, errConnectionClose
	case got.Status != statusOK:
		return resp, fmt.Errorf("%w: %s: %s", errRefused, action, got.Body)
	case len(got.Body) == 0:
		return resp, nil
	}
	return resp, json.Unmarshal(got.Body, &resp)
}

func produceSQS(c *client) error {
	return c.repeat(Pace, func() error {
		if c.app.ServedAt == 0 {
			if _, err := c.callSQS("CreateQueue", sqsRequest{QueueName: c.app.Name}); err != nil {
				return err
			}
		}
		_, err := c.callSQS("SendMessage", sqsRequest{MessageBody: c.body()})
		return err
	})
}

func consumeSQS(c *client) error {
	return c.repeat(0, func() error {
		resp, err := c.callSQS("ReceiveMessage", sqsRequest{MaxNumberOfMessages: receiveMax, WaitTimeSeconds: pollSeconds})
		if err != nil {
			return err
		}
		for _, m := range resp.Messages {
			c.received(m.Body)
			if _, err := c.callSQS("DeleteMessage", sqsRequest{ReceiptHandle: m.ReceiptHandle}); err != nil {
				return err
			}
		}
		return nil
	})
}

// callRocketMQ returns the messages of a response. The first has its status.
func (c *client) callRocketMQ(method string, req proto.Message) ([][]byte, error) {
	encoded, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	c.startRequest()
	resp, err := simgrpc.Do(c.conn, simgrpc.Request{
		Method: "/apache.rocketmq.v2.MessagingService/" + method, Message: encoded,
	})
	if err != nil {
		return nil, err
	}
	var first pb.StatusResponse
	if len(resp.Messages) == 0 || proto.Unmarshal(resp.Messages[0], &first) != nil {
		return nil, fmt.Errorf("%w: %s: %+v", errRefused, method, resp)
	}
	if code := first.Status.GetCode(); code != pb.Code_OK && code != pb.Code_MESSAGE_NOT_FOUND {
		return nil, fmt.Errorf("%w: %s: %v", errRefused, method, first.Status)
	}
	return resp.Messages, nil
}

func produceRocketMQ(c *client) error {
	route := &pb.QueryRouteRequest{ // it creates the topic
		Topic:     &pb.Resource{Name: c.app.Name},
		Endpoints: &pb.Endpoints{Addresses: []*pb.Address{{Host: "weir", Port: 1}}},
	}
	if _, err := c.callRocketMQ("QueryRoute", route); err != nil {
		return err
	}
	return c.repeat(Pace, func() error {
		_, err := c.callRocketMQ("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
			Topic: &pb.Resource{Name: c.app.Name}, SystemProperties: &pb.SystemProperties{MessageId: c.body()},
			Body: []byte(c.body()),
		}}})
		return err
	})
}

func consumeRocketMQ(c *client) error {
	name := &pb.Resource{Name: c.app.Name} // of the topic and of the group
	return c.repeat(0, func() error {
		responses, err := c.callRocketMQ("ReceiveMessage", &pb.ReceiveMessageRequest{
			Group: name, MessageQueue: &pb.MessageQueue{Topic: name}, BatchSize: receiveMax,
			InvisibleDuration: &pb.Time{Seconds: leaseSeconds}, LongPollingTimeout: &pb.Time{Seconds: pollSeconds},
		})
		if err != nil {
			return err
		}
		for _, encoded := range responses {
			var r pb.ReceiveMessageResponse
			if proto.Unmarshal(encoded, &r) != nil || r.Message == nil {
				continue
			}
			c.received(string(r.Message.Body))
			entries := []*pb.AckMessageEntry{{ReceiptHandle: r.Message.SystemProperties.ReceiptHandle}}
			_, err := c.callRocketMQ("AckMessage", &pb.AckMessageRequest{Topic: name, Group: name, Entries: entries})
			if err != nil {
				return err
			}
		}
		return nil
	})
}
