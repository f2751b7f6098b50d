package resident

import (
	"bytes"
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

// closesAMQP reports whether unread bytes begin with the broker's Connection.Close.
func closesAMQP(unread []byte) bool {
	m, err := amqpconn.Read(bytes.NewReader(unread))
	return err == nil && m.ID == wire.ConnectionClose
}

// open opens a channel, declares the application's queues, and then sends last.
func (a amqpClient) open(c *client, last ...wire.Method) (*amqpconn.Conn, error) {
	c.conn.Deadline = noDeadline
	conn := &amqpconn.Conn{Conn: c.conn}
	if err := conn.Open(amqpconn.Handshake{FrameMax: wire.FrameMin, Pipelined: true}); err != nil {
		return nil, err
	}
	var queues []wire.Method
	queue := wire.Method{ID: wire.QueueDeclare, Queue: c.Name, Durable: true}
	if a.deadLetters {
		queues = append(queues, wire.Method{ID: wire.QueueDeclare, Queue: c.deadLetterQueue(), Durable: true})
		queue.Args = wire.Table{}.With("x-dead-letter-exchange", wire.String("")).
			With("x-dead-letter-routing-key", wire.String(c.deadLetterQueue()))
	}
	for _, m := range append(queues, queue) {
		if _, err := conn.Call(m); err != nil {
			return nil, err
		}
	}
	for _, m := range last {
		m.NoWait = true
		if err := conn.Post(m); err != nil {
			return nil, err
		}
	}
	return conn, nil
}

func (c *client) deadLetterQueue() string { return "dead-" + c.Name }

func (a amqpClient) produce(c *client) error {
	conn, err := a.open(c, wire.Method{ID: wire.ConfirmSelect})
	if err != nil {
		return err
	}
	return c.produce(func(body string) error {
		publish := wire.Method{ID: wire.BasicPublish, Key: c.Name}
		err := conn.Send(amqpconn.EncodeContent(publish, wire.Properties{}, []byte(body)))
		if err != nil {
			return err
		}
		confirm, err := conn.Await(0, wire.BasicAck, wire.BasicNack)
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
	conn, err := a.open(c, consumers...)
	if err != nil {
		return err
	}
	for {
		m, err := conn.Await(0, wire.BasicDeliver)
		switch {
		case err != nil:
		case m.Consumer == rejecter:
			err = conn.Post(wire.Method{ID: wire.BasicReject, Tag: m.Tag})
		default:
			err = c.receive(string(m.Body))
			if err == nil && !closesAMQP(conn.Unread()) { // after a Close, a real client fails the acknowledgement too
				err = c.acknowledge(conn.Post(wire.Method{ID: wire.BasicAck, Tag: m.Tag}))
			}
		}
		if err != nil {
			return err
		}
	}
}
