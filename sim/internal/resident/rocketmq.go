package resident

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
)

// The clients of RocketMQ's gRPC protocol, which repeat a refused request on the same connection.

// callRocketMQ returns the messages of a response. The first has its status.
func (c *client) callRocketMQ(method string, req proto.Message) ([][]byte, error) {
	encoded, err := proto.Marshal(req)
	if err != nil {
		return nil, err
	}
	// The simulator's transport has no pings, which keep the idle connection of a real client open.
	if c.h.Now().Sub(c.usedAt) > simgrpc.SilenceMax/2 {
		c.hangUp()
	}
	if err := c.connect(); err != nil {
		return nil, err
	}
	c.conn.StartRequest(0)
	resp, err := simgrpc.Do(c.conn.Conn, simgrpc.Request{
		Method: "/apache.rocketmq.v2.MessagingService/" + method, Message: encoded,
	})
	c.usedAt = c.h.Now()
	if err != nil {
		return nil, err
	}
	var first pb.StatusResponse
	if len(resp.Messages) == 0 || proto.Unmarshal(resp.Messages[0], &first) != nil {
		return nil, fmt.Errorf("%w: %s: %+v", ErrRefused, method, resp)
	}
	if code := first.Status.GetCode(); code != pb.Code_OK && code != pb.Code_MESSAGE_NOT_FOUND {
		return nil, fmt.Errorf("%w: %s: %v", ErrRefused, method, first.Status)
	}
	return resp.Messages, nil
}

// resource names the topic and the group.
func (c *client) resource() *pb.Resource { return &pb.Resource{Name: c.Name} }

// queryRoute creates the topic.
func (c *client) queryRoute() error {
	_, err := c.callRocketMQ("QueryRoute", &pb.QueryRouteRequest{
		Topic: c.resource(), Endpoints: &pb.Endpoints{Addresses: []*pb.Address{{Host: "weir", Port: 1}}},
	})
	return err
}

// sendRocketMQ returns the id of the transaction, if the message begins one.
func (c *client) sendRocketMQ(body string, messageType pb.MessageType) (string, error) {
	responses, err := c.callRocketMQ("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
		Topic: c.resource(), Body: []byte(body),
		SystemProperties: &pb.SystemProperties{MessageId: body, MessageType: messageType},
	}}})
	var sent pb.SendMessageResponse
	if err == nil {
		err = proto.Unmarshal(responses[0], &sent)
	}
	if err != nil {
		return "", err
	}
	return sent.Entries[0].TransactionId, nil
}

func produceRocketMQ(c *client) error {
	if err := c.queryRoute(); err != nil {
		return err
	}
	return c.produce(func(body string) error {
		_, err := c.sendRocketMQ(body, pb.MessageType_NORMAL)
		return err
	})
}

// produceHalfMessages sends each message in a transaction, and commits that.
func produceHalfMessages(c *client) error {
	if err := c.queryRoute(); err != nil {
		return err
	}
	return c.produce(func(body string) (err error) {
		if c.receipt == "" { // or else only the commit is repeated
			c.receipt, err = c.sendRocketMQ(body, pb.MessageType_TRANSACTION)
		}
		if err == nil {
			_, err = c.callRocketMQ("EndTransaction", &pb.EndTransactionRequest{
				MessageId: body, TransactionId: c.receipt, Resolution: pb.TransactionResolution_COMMIT,
			})
		}
		return err
	})
}

func consumeRocketMQ(c *client) error {
	err := c.queryRoute()
	for err == nil {
		err = c.insist(c.consumeOneOfRocketMQ)
	}
	return err
}

// consumeOneOfRocketMQ acknowledges the message that the client has, or else receives one.
func (c *client) consumeOneOfRocketMQ() error {
	if c.holding != 0 {
		_, err := c.callRocketMQ("AckMessage", &pb.AckMessageRequest{
			Topic: c.resource(), Group: c.resource(), Entries: []*pb.AckMessageEntry{{ReceiptHandle: c.receipt}},
		})
		return c.acknowledge(err)
	}
	responses, err := c.callRocketMQ("ReceiveMessage", &pb.ReceiveMessageRequest{
		Group: c.resource(), MessageQueue: &pb.MessageQueue{Topic: c.resource()}, BatchSize: 1,
		InvisibleDuration:  &pb.Time{Seconds: int64(c.Lease.Seconds())},
		LongPollingTimeout: &pb.Time{Seconds: int64(c.Poll.Seconds())},
	})
	for _, encoded := range responses {
		var r pb.ReceiveMessageResponse
		if proto.Unmarshal(encoded, &r) == nil && r.Message != nil {
			c.receipt = r.Message.SystemProperties.ReceiptHandle
			return c.receive(string(r.Message.Body))
		}
	}
	return err
}
