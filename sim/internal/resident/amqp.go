package resident

import (
	"fmt"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

// amqpClient speaks AMQP without heartbeats, so it leaves only when the broker ends the connection.
type amqpClient struct {
	// deadLetters makes the consumer reject each message, and receive it from the dead-letter queue.
	deadLetters bool
}

func (a amqpClient) protocol(name string) Protocol {
	return Protocol{name, amqpPort, a.produce, a.consume}
}

func (c *client) writeAMQP(m wire.Method) error { return c.write(amqpconn.Encode(m)) }

func (c *client) readAMQPFrame() (wire.Frame, error) {
	data, err := c.readFrame(0, amqpconn.FrameSize)
	if err != nil {
		return wire.Frame{}, err
	}
	return wire.DecodeFrame(data)
}

// readAMQP returns the next message, or an error if that ends the connection, the channel or a consumer.
func (c *client) readAMQP() (m *amqpconn.Message, _ error) {
	var assembler amqpconn.Assembler
	for m == nil {
		frame, err := c.readAMQPFrame()
		if err == nil {
			m, err = assembler.Add(frame)
		}
		if err != nil {
			return nil, err
		}
	}
	if m.ID == wire.ConnectionClose || m.ID == wire.ChannelClose || m.ID == wire.BasicCancel {
		return nil, fmt.Errorf("the broker sent the AMQP method %x: %s", m.ID, m.Text)
	}
	return m, nil
}

// closesAMQP reports whether unread bytes begin with the broker's Connection.Close.
func closesAMQP(unread []byte) bool {
	size := amqpconn.FrameSize(unread)
	if size == 0 {
		return false
	}
	var m wire.Method
	frame, err := wire.DecodeFrame(unread[:size])
	return err == nil && m.Decode(frame.Payload) == nil && m.ID == wire.ConnectionClose
}

// open opens a channel, declares the application's queues, and then sends last.
func (a amqpClient) open(c *client, last ...wire.Method) error {
	handshake := amqpconn.Handshake{FrameMax: wire.FrameMin, Pipelined: true}
	var requests [][]byte // each has one response
	for _, step := range handshake.Steps() {
		requests = append(requests, step.Request)
	}
	queue := wire.Method{ID: wire.QueueDeclare, Queue: c.Name, Durable: true}
	if a.deadLetters {
		dead := wire.Method{ID: wire.QueueDeclare, Queue: c.deadLetterQueue(), Durable: true}
		requests = append(requests, amqpconn.Encode(dead))
		queue.Args = wire.Table{}.With("x-dead-letter-exchange", wire.String("")).
			With("x-dead-letter-routing-key", wire.String(dead.Queue))
	}
	for _, request := range append(requests, amqpconn.Encode(queue)) {
		if err := c.write(request); err != nil {
			return err
		}
		if _, err := c.readAMQP(); err != nil {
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
		err := c.write(amqpconn.EncodeContent(publish, wire.Properties{}, []byte(body)))
		if err != nil {
			return err
		}
		confirm, err := c.readAMQP()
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
		m, err := c.readAMQP()
		switch {
		case err != nil:
		case m.Consumer == rejecter:
			err = c.writeAMQP(wire.Method{ID: wire.BasicReject, Tag: m.Tag})
		default:
			err = c.receive(string(m.Body))
			if err == nil && !closesAMQP(c.unread) { // after a Close, a real client fails the acknowledgement too
				err = c.acknowledge(c.writeAMQP(wire.Method{ID: wire.BasicAck, Tag: m.Tag}))
			}
		}
		if err != nil {
			return err
		}
	}
}
