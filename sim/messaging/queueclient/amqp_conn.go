package queueclient

import (
	"errors"
	"strings"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
	"github.com/weirmq/weir/sim/messaging/clientconn"
)

// AMQPPort is the port on which every broker listens.
const AMQPPort = "5672"

const (
	// amqpHeartbeat, in seconds, ends the connections of clients that have vanished. The clients send no heartbeats, so
	// it also ends those that they leave idle.
	amqpHeartbeat = 4
	// crowdHeartbeat keeps the first connection of Crowd until it has made its last.
	crowdHeartbeat = 30
)

// AMQPClient is a Client whose connection speaks AMQP, with one channel that has confirms or transactions. After any
// failure it hangs up.
type AMQPClient struct {
	*Client
	user      string // that it names without a login
	open      bool   // the channel is
	tx        bool   // it has transactions
	published uint64 // on it
	channel   amqpconn.Conn
}

// NewAMQPClient returns a client that begins at the n-th broker. The caller sets its Task.
func (r *Run) NewAMQPClient(n int) *AMQPClient { return &AMQPClient{Client: r.NewClient(n)} }

// Close hangs up without a word.
func (c *AMQPClient) Close() {
	c.Client.Close()
	c.open = false
	c.published = 0
	c.channel = amqpconn.Conn{}
}

// fail hangs up, so that the next connection goes to another broker.
func (c *AMQPClient) fail() bool {
	c.Close()
	c.broker++
	return false
}

// dial opens a connection and its channel, unless the client has them.
func (c *AMQPClient) dial() bool {
	if c.open {
		return true
	}
	if !c.connect(AMQPPort) {
		return false
	}
	mode := wire.Method{ID: wire.ConfirmSelect}
	if c.tx {
		mode.ID = wire.TxSelect
	}
	c.channel = amqpconn.Conn{Conn: c.conn}
	c.open = c.check(c.channel.Open(c.handshake())) && c.call(mode) != nil
	if c.open {
		c.Login.accepted(c.addr)
	}
	return c.open
}

func (c *AMQPClient) handshake() amqpconn.Handshake {
	handshake := amqpconn.Handshake{FrameMax: wire.FrameMin, Heartbeat: amqpHeartbeat}
	login := c.Login
	if c.user != "" {
		login = &Login{User: c.user}
		handshake.Heartbeat = crowdHeartbeat
	}
	if login != nil {
		capabilities := wire.Table{}.With("authentication_failure_close", wire.True())
		handshake.ClientProperties = wire.Table{}.With("capabilities", capabilities.Value())
		handshake.Credentials = amqpconn.Plain(login.User, login.Password)
	}
	return handshake
}

// check reports whether err is nil. Otherwise it hangs up, and fails the run unless a fault can explain the error.
func (c *AMQPClient) check(err error) bool {
	if err == nil {
		return true
	}
	if !errors.Is(err, clientconn.ErrUnserved) && !c.isRefusal(err) {
		c.w.Fail("the AMQP connection to %s: %w", c.addr, err)
	}
	return c.fail()
}

// isRefusal reports whether the broker has closed the connection or the channel in a way that faults and limits allow.
func (c *AMQPClient) isRefusal(err error) bool {
	m, unexpected := errors.AsType[*amqpconn.UnexpectedError](err)
	switch {
	case !unexpected:
		return false
	case m.ID == wire.ChannelClose:
		return m.Want[0] == wire.TxCommitOK && strings.Contains(m.Text, "partial tx completion")
	case m.ID != wire.ConnectionClose:
		return false
	case m.Code == wire.AccessRefused:
		return c.Login.mayBeUnknownAt(c.addr)
	}
	return m.Code == wire.ConnectionForced || m.Code == wire.InternalError || m.Code == wire.ResourceError
}

func (c *AMQPClient) write(frames []byte) bool { return c.conn != nil && c.check(c.conn.Send(frames)) }

// post sends a method without waiting.
func (c *AMQPClient) post(m wire.Method) bool { return c.write(amqpconn.Encode(m)) }

// call returns the response to a request, which has the next id, or nil.
func (c *AMQPClient) call(m wire.Method) *amqpconn.Message {
	if !c.post(m) {
		return nil
	}
	return c.await(m.ID + 1)
}

// await returns the next of some methods, or nil. It keeps the deliveries that it passes.
func (c *AMQPClient) await(ids ...wire.MethodID) *amqpconn.Message {
	m, err := c.channel.Await(c.deadline(), ids...)
	c.check(err)
	return m
}

// sync reports whether the channel is open, and has stored all that was sent on it.
func (c *AMQPClient) sync() bool {
	return c.call(wire.Method{ID: wire.ChannelFlow, Active: true}) != nil
}

// commit is sync, and also ends a transaction.
func (c *AMQPClient) commit() bool {
	if c.tx {
		return c.call(wire.Method{ID: wire.TxCommit}) != nil
	}
	return c.sync()
}

func (c *AMQPClient) pause(d time.Duration) { _ = c.Host.Sleep(c.Scope, d) } // the next call fails too
