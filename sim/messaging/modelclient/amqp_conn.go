package modelclient

import (
	"errors"
	"slices"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
	"github.com/weirmq/weir/sim/messaging/clientconn"
)

const (
	// amqpHeartbeat, in seconds, ends a connection that its client has lost under faults, and so frees its messages.
	amqpHeartbeat = 4
	// amqpFrameMax is the least that RabbitMQ accepts.
	amqpFrameMax = 8192
)

// amqpConn is a connection with one channel, which has confirms.
type amqpConn struct {
	amqpconn.Conn
	tags      []uint64 // of the unacknowledged deliveries that the model has seen
	published uint64
}

func (p *Program) dialAMQP() (*amqpConn, error) {
	conn, err := p.dial(p.Addrs())
	if err != nil {
		return nil, err
	}
	c := &amqpConn{Conn: amqpconn.Conn{Conn: conn}}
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
	err = classify(c.Open(handshake))
	if err == nil {
		_, err = c.call(wire.Method{ID: wire.ConfirmSelect})
	}
	if err != nil {
		c.HangUp()
		return nil, err
	}
	return c, nil
}

// classify turns a Connection.Close by which a broker says that it is unavailable into ErrUnserved.
func classify(err error) error {
	// The last two are for a broker that has yet to learn of the user or the virtual host.
	unavailable := []wire.Code{
		wire.ConnectionForced, wire.InternalError, wire.ResourceError, wire.NotAllowed, wire.AccessRefused,
	}
	m, unexpected := errors.AsType[*amqpconn.UnexpectedError](err)
	if unexpected && m.ID == wire.ConnectionClose && slices.Contains(unavailable, m.Code) {
		return unserved("%s closed the connection: %s", m.Addr, m.Text)
	}
	return err
}

func (c *amqpConn) call(m wire.Method, responses ...wire.MethodID) (*amqpconn.Message, error) {
	response, err := c.Call(m, responses...)
	return response, classify(err)
}

func (c *amqpConn) await(until host.Time, ids ...wire.MethodID) (*amqpconn.Message, error) {
	m, err := c.Await(until, ids...)
	return m, classify(err)
}

// poll adds what has arrived on a connection to its deliveries.
func (p *Program) poll(c *amqpConn) error {
	_, err := c.await(p.Host.Now().Add(pollTime))
	if errors.Is(err, clientconn.ErrSilent) {
		return nil
	}
	return err
}
