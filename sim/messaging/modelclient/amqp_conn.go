package modelclient

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

const (
	// amqpHeartbeat, in seconds, ends a connection that its client has lost under faults, and so frees its messages.
	amqpHeartbeat = 4
	// amqpFrameMax is the least that RabbitMQ accepts.
	amqpFrameMax = 8192
)

// amqpConn is a connection with one channel, which has confirms.
type amqpConn struct {
	*link
	assembler amqpconn.Assembler
	inbox     []amqpMessage // deliveries that the model has not seen
	tags      []uint64      // of the unacknowledged ones that it has
	published uint64
}

// amqpMessage is a method, with its content if it has any.
type amqpMessage struct {
	amqpconn.Message
	queue string // of a delivery
}

func (p *Program) dialAMQP() (*amqpConn, error) {
	l, err := p.dial(p.Addrs())
	if err != nil {
		return nil, err
	}
	c := &amqpConn{link: l}
	handshake := amqpconn.Handshake{
		Credentials: amqpconn.Plain("guest", "guest"), VirtualHost: p.VHost,
		ChannelMax: amqpconn.Channel, FrameMax: amqpFrameMax, Pipelined: true,
	}
	if p.Login != nil {
		handshake.Credentials = amqpconn.Plain(p.Login.User, p.Login.Password)
	}
	if p.rules.Faults {
		handshake.Heartbeat = amqpHeartbeat
	}
	confirms := amqpconn.Step{
		Request: amqpconn.Encode(wire.Method{ID: wire.ConfirmSelect}), Response: wire.ConfirmSelectOK,
	}
	for _, step := range append(handshake.Steps(), confirms) {
		err = c.send(step.Request)
		if err == nil {
			_, err = c.await(c.deadline(), step.Response)
		}
		if err != nil {
			c.close()
			return nil, err
		}
	}
	return c, nil
}

func (c *amqpConn) post(m wire.Method) error { return c.send(amqpconn.Encode(m)) }

// call sends a request and returns its response, which has the next id unless others are given.
func (c *amqpConn) call(m wire.Method, responses ...wire.MethodID) (*amqpMessage, error) {
	if err := c.post(m); err != nil {
		return nil, err
	}
	if responses == nil {
		responses = []wire.MethodID{m.ID + 1}
	}
	return c.await(c.deadline(), responses...)
}

// await returns the next of some methods. It puts the deliveries that it passes into the inbox.
func (c *amqpConn) await(until host.Time, ids ...wire.MethodID) (*amqpMessage, error) {
	// The last two are for a broker that has yet to learn of the user or the virtual host.
	unavailable := []wire.Code{
		wire.ConnectionForced, wire.InternalError, wire.ResourceError, wire.NotAllowed, wire.AccessRefused,
	}
	for {
		m, err := c.read(until)
		switch {
		case err != nil:
			return nil, err
		case slices.Contains(ids, m.ID):
			return m, nil
		case m.ID == wire.BasicDeliver:
			m.queue, _, _ = strings.Cut(m.Consumer, " ")
			c.inbox = append(c.inbox, *m)
		case m.ID == wire.ConnectionClose && slices.Contains(unavailable, m.Code):
			return nil, unserved("%s closed the connection: %s", c.addr, m.Text)
		default:
			return nil, fmt.Errorf("%s sent the method %x with %q, instead of one of %x", c.addr, m.ID, m.Text, ids)
		}
	}
}

// poll fills the inbox with what has arrived.
func (c *amqpConn) poll() error {
	if _, err := c.await(c.task.Host.Now().Add(pollTime)); !errors.Is(err, errSilent) {
		return err
	}
	return nil
}

// read returns the next method with its content.
func (c *amqpConn) read(until host.Time) (*amqpMessage, error) {
	for {
		size := amqpconn.FrameSize(c.received)
		if size == 0 {
			if err := c.fill(until); err != nil {
				return nil, err
			}
			continue
		}
		m, err := c.assemble(c.received[:size])
		c.received = c.received[size:]
		if err != nil {
			return nil, fmt.Errorf("%s sent a malformed frame: %w", c.addr, err)
		}
		if m != nil {
			return &amqpMessage{Message: *m}, nil
		}
	}
}

// assemble returns the message that a frame completes, or nil.
func (c *amqpConn) assemble(encoded []byte) (*amqpconn.Message, error) {
	frame, err := wire.DecodeFrame(encoded)
	if err != nil {
		return nil, err
	}
	return c.assembler.Add(frame)
}
