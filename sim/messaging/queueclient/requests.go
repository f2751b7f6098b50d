package queueclient

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"maps"
	"time"

	"google.golang.org/protobuf/proto"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
	"github.com/weirmq/weir/sim/messaging/sqsconn"
)

// This file lets another workload send its own requests over these clients' connections. They enter no history.

// NewBareRun returns a Run without queues.
func NewBareRun(w World) *Run { return &Run{w: w} }

// Reply is the outcome of a request.
type Reply struct {
	check.Outcome
	// Code and Text are those of a refusal that blames the client.
	Code, Text string
	Broker     string // the address that the client has dialed last
}

func (c *Client) reply(r result) Reply { return Reply{r.Outcome, r.code, r.text, c.addr} }

// Roam sometimes takes the client to another broker.
func (c *Client) Roam() { c.roam() }

// Move makes the next request go to the next broker.
func (c *Client) Move() { c.broker++ }

// SQS performs an action on a queue.
func (c *Client) SQS(action, queue string, req sqsconn.Request) (sqsconn.Response, Reply) {
	resp, res := c.callSQS(action, queue, req)
	return resp, c.reply(res)
}

// MNS sends a request, and returns the body of its response. more has further headers, and wait is the long poll.
func (c *Client) MNS(method, target string, more httpwire.Header, body []byte, wait time.Duration) ([]byte, Reply) {
	req := mnsRequest(method, target, body)
	maps.Copy(req.Header, more)
	body, res := c.callMNS(req, body, wait)
	return body, c.reply(res)
}

func mnsRequest(method, target string, body []byte) httpwire.Request {
	header := httpwire.Header{"X-Mns-Version": {"2015-06-06"}, "Content-Type": {"text/xml"}}
	if len(body) > 0 { // the SDKs encode the digest twice
		header.Set("Content-Md5", base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%x", md5.Sum(body))))
	}
	return httpwire.Request{Method: method, Target: target, Header: header}
}

// RocketMQ makes a call, and returns the messages of its response.
func (c *Client) RocketMQ(method string, request proto.Message, wait time.Duration) ([][]byte, Reply) {
	messages, res := c.grpc(method, request, wait)
	return messages, c.reply(res)
}

// Send connects if it must, sends a method on a channel with confirms, and reports whether it has.
func (c *AMQPClient) Send(m *amqpconn.Message) bool {
	if !c.dial() {
		return false
	}
	if m.ID == wire.BasicPublish {
		return c.write(amqpconn.EncodeContent(m.Method, m.Properties, m.Body))
	}
	return c.post(m.Method)
}

// Await returns the next of some methods, or nil if the connection has ended.
func (c *AMQPClient) Await(ids ...wire.MethodID) *amqpconn.Message { return c.await(ids...) }

// Deliveries returns those that Await has passed since the last call.
func (c *AMQPClient) Deliveries() []amqpconn.Message {
	list := c.channel.Deliveries
	c.channel.Deliveries = nil
	return list
}
