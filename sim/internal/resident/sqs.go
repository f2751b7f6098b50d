package resident

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirmq/weir/sim/messaging/sqsconn"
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

var errConnectionClose = errors.New("the broker sent Connection: close")

func (s sqsClient) queue(c *client) string {
	if s.fifo {
		return c.Name + ".fifo"
	}
	return c.Name
}

func (s sqsClient) call(c *client, action string, req sqsconn.Request) (sqsconn.Response, error) {
	if c.conn == nil {
		return sqsconn.Response{}, errConnectionClose
	}
	resp, err := sqsconn.Call(c.conn, action, s.queue(c), req)
	if err != nil {
		return resp, err
	}
	if resp.HTTP.Close { // the response itself still counts
		c.hangUp()
	}
	if resp.HTTP.Status != statusOK {
		return resp, fmt.Errorf("%w: %s: %s", ErrRefused, action, resp.HTTP.Body)
	}
	return resp, nil
}

// createQueue is what both ends do before anything else.
func (s sqsClient) createQueue(c *client) error {
	req := sqsconn.Request{QueueName: s.queue(c)}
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
		req := sqsconn.Request{MessageBody: body, DelaySeconds: s.delaySeconds}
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
		_, err := s.call(c, "DeleteMessage", sqsconn.Request{ReceiptHandle: c.receipt})
		if err != nil && strings.Contains(err.Error(), "expired") { // a FIFO queue delivers it again
			c.holding = 0
		}
		return c.acknowledge(err)
	}
	resp, err := s.call(c, "ReceiveMessage",
		sqsconn.Request{WaitTimeSeconds: int(c.Poll.Seconds()), VisibilityTimeout: new(int(c.Lease.Seconds()))})
	if err != nil || len(resp.Messages) == 0 {
		return err
	}
	c.receipt = resp.Messages[0].ReceiptHandle
	return c.receive(resp.Messages[0].Body)
}
