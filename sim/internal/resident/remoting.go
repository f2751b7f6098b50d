package resident

import (
	"fmt"
	"strconv"

	"github.com/weirmq/weir/sim/messaging/remotingconn"
)

// callRemoting makes one attempt with a request.
func (c *client) callRemoting(code int, body string, fields map[string]string) (remotingconn.Frame, error) {
	f, err := remotingconn.Call(c.conn, remotingconn.Frame{Code: code, Fields: fields, Body: []byte(body)}, 0)
	if err != nil {
		return f, err
	}
	switch f.Code {
	case remotingconn.Success, remotingconn.PullNotFound, remotingconn.PullRetryImmediately:
		return f, nil
	}
	return f, fmt.Errorf("%w: request %d: code %d: %s", ErrRefused, code, f.Code, f.Remark)
}

// askRemoting repeats a request until it is no longer refused.
func (c *client) askRemoting(code int, body string, fields map[string]string) (f remotingconn.Frame, err error) {
	err = c.insist(func() (err error) {
		f, err = c.callRemoting(code, body, fields)
		return err
	})
	return f, err
}

func produceRemoting(c *client) error {
	if _, err := c.askRemoting(remotingconn.GetRouteInfoByTopic, "", map[string]string{"topic": c.Name}); err != nil {
		return err
	}
	return c.produce(func(body string) error {
		_, err := c.callRemoting(remotingconn.SendMessageV2, body, map[string]string{"b": c.Name, "e": "0"})
		return err
	})
}

// consumeRemoting pulls the first queue from the group's offset, and commits after each message.
func consumeRemoting(c *client) error {
	const form = `{"clientID":"resident","consumerDataSet":[{"groupName":%[1]q,` +
		`"subscriptionDataSet":[{"topic":%[1]q,"subString":"*"}]}]}`
	// Each request reads those of the fields that concern it.
	fields := map[string]string{
		"consumerGroup": c.Name, "topic": c.Name, "queueId": "0", "maxMsgNums": "1",
		"sysFlag": "2", "suspendTimeoutMillis": strconv.FormatInt(c.Poll.Milliseconds(), 10),
	}
	if _, err := c.askRemoting(remotingconn.GetRouteInfoByTopic, "", fields); err != nil {
		return err
	}
	if _, err := c.askRemoting(remotingconn.Heartbeat, fmt.Sprintf(form, c.Name), nil); err != nil {
		return err
	}
	if !c.started {
		f, err := c.askRemoting(remotingconn.QueryConsumerOffset, "", fields)
		if err != nil {
			return err
		}
		c.receipt = f.Fields["offset"]
		c.started = true
	}
	for {
		if err := c.pullOne(fields); err != nil {
			return err
		}
	}
}

// pullOne commits the message that the client has, or else pulls one. The receipt is the offset of the next.
func (c *client) pullOne(fields map[string]string) error {
	fields["queueOffset"] = c.receipt
	fields["commitOffset"] = c.receipt
	if c.holding != 0 {
		_, err := c.askRemoting(remotingconn.UpdateConsumerOffset, "", fields)
		return c.acknowledge(err)
	}
	f, err := c.askRemoting(remotingconn.PullMessage, "", fields)
	if err != nil {
		return err
	}
	c.receipt = f.Fields["nextBeginOffset"]
	if messages := f.Messages(); len(messages) > 0 {
		return c.receive(messages[0].Body)
	}
	return nil
}
