package resident

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
)

const statusOK = 200

// sqsClient repeats a refused request on the same connection.
type sqsClient struct {
	fifo         bool // each message has a deduplication id, and all are in one group
	delaySeconds int
}

func (s sqsClient) protocol(name string) Protocol {
	return Protocol{name, sqsPort, s.produce, s.consume}
}

type sqsRequest struct {
	QueueName         string            `json:",omitempty"`
	Attributes        map[string]string `json:",omitempty"`
	QueueURL          string            `json:"QueueUrl,omitempty"`
	MessageBody       string            `json:",omitempty"`
	GroupID           string            `json:"MessageGroupId,omitempty"`
	DelaySeconds      int               `json:",omitempty"`
	ReceiptHandle     string            `json:",omitempty"`
	WaitTimeSeconds   int               `json:",omitempty"`
	VisibilityTimeout int               `json:",omitempty"`
}

type sqsResponse struct {
	Messages []struct{ ReceiptHandle, Body string }
}

var errConnectionClose = errors.New("the broker sent Connection: close")

func (s sqsClient) queue(c *client) string {
	if s.fifo {
		return c.Name + ".fifo"
	}
	return c.Name
}

func (s sqsClient) call(c *client, action string, req sqsRequest) (resp sqsResponse, _ error) {
	if c.conn == nil {
		return resp, errConnectionClose
	}
	if req.QueueName == "" {
		req.QueueURL = "http://weir/000000000000/" + s.queue(c)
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
	if err == nil && got.Close { // the response itself still counts
		c.hangUp()
	}
	switch {
	case err != nil:
		return resp, err
	case got.Status != statusOK:
		return resp, fmt.Errorf("%w: %s: %s", ErrRefused, action, got.Body)
	case len(got.Body) == 0:
		return resp, nil
	}
	return resp, json.Unmarshal(got.Body, &resp)
}

// createQueue is what both ends do before anything else.
func (s sqsClient) createQueue(c *client) error {
	req := sqsRequest{QueueName: s.queue(c)}
	if s.fifo {
		req.Attributes = map[string]string{"FifoQueue": "true", "ContentBasedDeduplication": "true"}
	}
	return c.insist(func() (err error) {
		if !c.started {
			_, err = s.call(c, "CreateQueue", req)
		}
		c.started = err == nil
		return err
	})
}

func (s sqsClient) produce(c *client) error {
	if err := s.createQueue(c); err != nil {
		return err
	}
	return c.produce(func(body string) error {
		req := sqsRequest{MessageBody: body, DelaySeconds: s.delaySeconds}
		if s.fifo {
			req.GroupID = c.Name
		}
		_, err := s.call(c, "SendMessage", req)
		return err
	})
}

func (s sqsClient) consume(c *client) error {
	err := s.createQueue(c)
	for err == nil {
		err = c.insist(func() error { return s.consumeOne(c) })
	}
	return err
}

// consumeOne deletes the message that the client has, on whichever broker it is now, or else receives one.
func (s sqsClient) consumeOne(c *client) error {
	if c.holding != 0 {
		_, err := s.call(c, "DeleteMessage", sqsRequest{ReceiptHandle: c.receipt})
		if err != nil && strings.Contains(err.Error(), "expired") { // a FIFO queue delivers it again
			c.holding = 0
		}
		return c.acknowledge(err)
	}
	resp, err := s.call(c, "ReceiveMessage",
		sqsRequest{WaitTimeSeconds: int(c.Poll.Seconds()), VisibilityTimeout: int(c.Lease.Seconds())})
	if err != nil || len(resp.Messages) == 0 {
		return err
	}
	c.receipt = resp.Messages[0].ReceiptHandle
	return c.receive(resp.Messages[0].Body)
}
