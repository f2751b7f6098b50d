package resident

import (
	"fmt"

	wire "github.com/weirmq/weir/internal/amqpwire"
)

const amqpChannel = 1

// amqpClient speaks AMQP without heartbeats, so it leaves only when the broker ends the connection.
type amqpClient struct {
	// deadLetters makes the consumer reject each message, and receive it from the dead-letter queue.
	deadLetters bool
}

func (a amqpClient) protocol(name string) Protocol {
	return Protocol{name, amqpPort, a.produce, a.consume}
}

func (c *client) writeAMQP(m wire.Method) error { return c.write(m.Append(nil, amqpChannel)) }

func (c *client) readAMQPFrame() (wire.Frame, error) {
	data, err := c.readFrame(0, func(p []byte) int {
		if len(p) < wire.PrefixBytes {
			return 0
		}
		return int(wire.FrameSize(p))
	})
	if err != nil {
		return wire.Frame{}, err
	}
	return wire.DecodeFrame(data)
}

// readAMQP returns the next method, and the body if that is a delivery.
func (c *client) readAMQP() (m wire.Method, body string, err error) {
	frame, err := c.readAMQPFrame()
	if err == nil {
		err = m.Decode(frame.Payload)
	}
	if m.ID == wire.ConnectionClose || m.ID == wire.ChannelClose || m.ID == wire.BasicCancel {
		return m, "", fmt.Errorf("the broker sent the AMQP method %x: %s", m.ID, m.Text)
	}
	for err == nil && m.ID == wire.BasicDeliver && frame.Type != wire.FrameBody {
		frame, err = c.readAMQPFrame()
	}
	return m, string(frame.Payload), err
}

// closesAMQP reports whether unread bytes begin with the broker's Connection.Close.
func closesAMQP(unread []byte) bool {
	if len(unread) < wire.PrefixBytes || int(wire.FrameSize(unread)) > len(unread) {
		return false
	}
	var m wire.Method
	frame, err := wire.DecodeFrame(unread[:wire.FrameSize(unread)])
	return err == nil && m.Decode(frame.Payload) == nil && m.ID == wire.ConnectionClose
}

// open opens a channel, declares the application's queues, and then sends last.
func (a amqpClient) open(c *client, last ...wire.Method) error {
	encode := func(channel uint16, m wire.Method) []byte { return m.Append(nil, channel) }
	requests := [][]byte{ // each has one response
		[]byte(wire.ProtocolHeader),
		encode(0, wire.Method{ID: wire.ConnectionStartOK, Text: "PLAIN"}),
		append(encode(0, wire.Method{ID: wire.ConnectionTuneOK, FrameMax: wire.FrameMin}),
			encode(0, wire.Method{ID: wire.ConnectionOpen, Text: "/"})...),
		encode(amqpChannel, wire.Method{ID: wire.ChannelOpen}),
	}
	queue := wire.Method{ID: wire.QueueDeclare, Queue: c.Name, Durable: true}
	if a.deadLetters {
		dead := wire.Method{ID: wire.QueueDeclare, Queue: c.deadLetterQueue(), Durable: true}
		requests = append(requests, encode(amqpChannel, dead))
		queue.Args = wire.Table{}.With("x-dead-letter-exchange", wire.String("")).
			With("x-dead-letter-routing-key", wire.String(dead.Queue))
	}
	for _, request := range append(requests, encode(amqpChannel, queue)) {
		if err := c.write(request); err != nil {
			return err
		}
		if _, _, err := c.readAMQP(); err != nil {
			return err
		}
	}
	for _, m := range last {
		m.NoWait = true
		if err := c.writeAMQP(m); err != nil {
			return err
		}
	}
	return nil
}

func (c *client) deadLetterQueue() string { return "dead-" + c.Name }

func (a amqpClient) produce(c *client) error {
	if err := a.open(c, wire.Method{ID: wire.ConfirmSelect}); err != nil {
		return err
	}
	return c.produce(func(body string) error {
		publish := wire.Method{ID: wire.BasicPublish, Key: c.Name}
		frames := publish.Append(nil, amqpChannel)
		err := c.write(wire.AppendContent(frames, amqpChannel, &wire.Properties{}, []byte(body), wire.FrameMin))
		if err != nil {
			return err
		}
		confirm, _, err := c.readAMQP()
		if err == nil && confirm.ID != wire.BasicAck {
			return fmt.Errorf("%w: the broker sent the AMQP method %x", ErrRefused, confirm.ID)
		}
		return err
	})
}

func (a amqpClient) consume(c *client) error {
	const rejecter = "rejecter" // a consumer tag
	consumers := []wire.Method{{ID: wire.BasicConsume, Queue: c.Name, Consumer: "worker"}}
	if a.deadLetters {
		consumers[0].Queue = c.deadLetterQueue()
		consumers = append(consumers, wire.Method{ID: wire.BasicConsume, Queue: c.Name, Consumer: rejecter})
	}
	if err := a.open(c, consumers...); err != nil {
		return err
	}
	for {
		m, body, err := c.readAMQP()
		switch {
		case err != nil:
		case m.Consumer == rejecter:
			err = c.writeAMQP(wire.Method{ID: wire.BasicReject, Tag: m.Tag})
		default:
			err = c.receive(body)
			if err == nil && !closesAMQP(c.unread) { // after a Close, a real client fails the acknowledgement too
				err = c.acknowledge(c.writeAMQP(wire.Method{ID: wire.BasicAck, Tag: m.Tag}))
			}
		}
		if err != nil {
			return err
		}
	}
}
