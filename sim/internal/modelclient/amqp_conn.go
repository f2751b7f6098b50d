package modelclient

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/host"
	wire "github.com/weirmq/weir/internal/amqpwire"
)

const (
	amqpChannel = 1
	// amqpHeartbeat, in seconds, ends a connection that its client has lost under faults, and so frees its messages.
	amqpHeartbeat = 4
	// amqpFrameMax is the least that RabbitMQ accepts.
	amqpFrameMax = 8192
)

// amqpConn is a connection with one channel, which has confirms.
type amqpConn struct {
	*link
	partial   amqpMessage // whose content is arriving
	bodySize  int
	inbox     []amqpMessage // deliveries that the model has not seen
	tags      []uint64      // of the unacknowledged ones that it has
	published uint64
}

// amqpMessage is a method, with its content if it has any.
type amqpMessage struct {
	wire.Method
	properties wire.Properties
	body       []byte
	queue      string // of a delivery
}

func (p *Program) dialAMQP() (*amqpConn, error) {
	l, err := p.dial(p.Addrs())
	if err != nil {
		return nil, err
	}
	c := &amqpConn{link: l}
	start := wire.Method{ID: wire.ConnectionStartOK, Text: "PLAIN", Data: []byte("\x00guest\x00guest")}
	if p.Login != nil {
		start.Data = []byte("\x00" + p.Login.User + "\x00" + p.Login.Password)
	}
	tune := wire.Method{ID: wire.ConnectionTuneOK, ChannelMax: amqpChannel, FrameMax: amqpFrameMax}
	if p.rules.Faults {
		tune.Heartbeat = amqpHeartbeat
	}
	open := wire.Method{ID: wire.ConnectionOpen, Text: cmp.Or(p.VHost, "/")}
	for _, step := range []struct {
		request  []byte
		response wire.MethodID
	}{
		{[]byte(wire.ProtocolHeader), wire.ConnectionStart},
		{start.Append(nil, 0), wire.ConnectionTune},
		{open.Append(tune.Append(nil, 0), 0), wire.ConnectionOpenOK},
		{(&wire.Method{ID: wire.ChannelOpen}).Append(nil, amqpChannel), wire.ChannelOpenOK},
		{(&wire.Method{ID: wire.ConfirmSelect}).Append(nil, amqpChannel), wire.ConfirmSelectOK},
	} {
		if err = c.send(step.request); err == nil {
			_, err = c.await(c.deadline(), step.response)
		}
		if err != nil {
			c.close()
			return nil, err
		}
	}
	return c, nil
}

func (c *amqpConn) post(m wire.Method) error {
	if m.ID < wire.ChannelOpen {
		return c.send(m.Append(nil, 0))
	}
	return c.send(m.Append(nil, amqpChannel))
}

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
		if len(c.received) < wire.PrefixBytes || int64(len(c.received)) < wire.FrameSize(c.received) {
			if err := c.fill(until); err != nil {
				return nil, err
			}
			continue
		}
		size := wire.FrameSize(c.received)
		complete, err := c.assemble(c.received[:size])
		c.received = c.received[size:]
		if err != nil {
			return nil, fmt.Errorf("%s sent a malformed frame: %w", c.addr, err)
		}
		if complete {
			return new(c.partial), nil
		}
	}
}

// assemble adds a frame to partial, and reports whether that is complete.
func (c *amqpConn) assemble(encoded []byte) (complete bool, _ error) {
	f, err := wire.DecodeFrame(encoded)
	if err != nil {
		return false, err
	}
	switch m := &c.partial; f.Type {
	case wire.FrameMethod:
		*m = amqpMessage{}
		err = m.Decode(f.Payload)
		return !slices.Contains([]wire.MethodID{wire.BasicDeliver, wire.BasicGetOK, wire.BasicReturn}, m.ID), err
	case wire.FrameHeader:
		size, properties, err := wire.DecodeHeader(f.Payload)
		c.bodySize = int(size)
		return size == 0, cmp.Or(err, m.properties.Decode(properties))
	case wire.FrameBody:
		m.body = append(m.body, f.Payload...)
		return len(m.body) >= c.bodySize, nil
	default:
		return false, nil
	}
}
