package resident

import (
	"fmt"
	"strconv"

	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// The requests of RocketMQ's remoting protocol that the clients make.
const (
	remotingPull      = 11
	remotingOffset    = 14
	remotingCommit    = 15
	remotingHeartbeat = 34
	remotingRoute     = 105
	remotingSend      = 310
)

// callRemoting makes one attempt with a request.
func (c *client) callRemoting(code int, body string, fields map[string]string) (f queueclient.RemotingFrame, _ error) {
	const pullFoundNothing, pullAgain = 19, 20
	request := queueclient.RemotingFrame{Code: code, Fields: fields, Body: []byte(body)}
	if err := c.write(request.Encode()); err != nil {
		return f, err
	}
	for until := c.startRequest(); !f.IsResponse(); { // the broker's own requests need no response
		frame, err := c.readSized(until)
		if err != nil {
			return f, err
		}
		f, err = queueclient.DecodeRemoting(frame)
		if err != nil {
			return f, err
		}
	}
	if f.Code != 0 && f.Code != pullFoundNothing && f.Code != pullAgain {
		return f, fmt.Errorf("%w: request %d: code %d: %s", ErrRefused, code, f.Code, f.Remark)
	}
	return f, nil
}

// askRemoting repeats a request until it is no longer refused.
func (c *client) askRemoting(code int, body string, fields map[string]string) (f queueclient.RemotingFrame, err error) {
	err = c.insist(func() (err error) {
		f, err = c.callRemoting(code, body, fields)
		return err
	})
	return f, err
}

func produceRemoting(c *client) error {
	if _, err := c.askRemoting(remotingRoute, "", map[string]string{"topic": c.Name}); err != nil {
		return err
	}
	return c.produce(func(body string) error {
		_, err := c.callRemoting(remotingSend, body, map[string]string{"b": c.Name, "e": "0"})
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
	if _, err := c.askRemoting(remotingRoute, "", fields); err != nil {
		return err
	}
	if _, err := c.askRemoting(remotingHeartbeat, fmt.Sprintf(form, c.Name), nil); err != nil {
		return err
	}
	if !c.started {
		f, err := c.askRemoting(remotingOffset, "", fields)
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
		_, err := c.askRemoting(remotingCommit, "", fields)
		return c.acknowledge(err)
	}
	f, err := c.askRemoting(remotingPull, "", fields)
	if err != nil {
		return err
	}
	c.receipt = f.Fields["nextBeginOffset"]
	if messages := f.Messages(); len(messages) > 0 {
		return c.receive(messages[0].Body)
	}
	return nil
}
