package queueclient

import (
	"errors"
	"slices"
	"strings"
	"time"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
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
	user      string             // that it names without a login
	open      bool               // the channel is
	tx        bool               // it has transactions
	published uint64             // on it
	inbox     []amqpconn.Message // that arrived while the client waited for something else
}

// NewAMQPClient returns a client that begins at the n-th broker. The caller sets its Task.
func (r *Run) NewAMQPClient(n int) *AMQPClient { return &AMQPClient{Client: r.NewClient(n)} }

// Close hangs up without a word.
func (c *AMQPClient) Close() {
	c.Client.Close()
	c.open, c.published, c.inbox = false, 0, nil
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
	c.open = c.shakeHands() && c.call(mode) != nil
	if c.open {
		c.Login.accepted(c.addr)
	}
	return c.open
}

func (c *AMQPClient) shakeHands() bool {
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
	for _, step := range handshake.Steps() {
		if !c.write(step.Request) {
			return false
		}
		if step.Response != 0 && c.await(step.Response) == nil {
			return false
		}
	}
	return true
}

func (c *AMQPClient) write(frames []byte) bool {
	if c.conn == nil {
		return false
	}
	c.conn.SetDeadlines(0, c.Host.Now().Add(c.Patience))
	_, err := c.conn.Write(frames)
	if err != nil {
		return c.fail()
	}
	return true
}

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
	for until := c.Host.Now().Add(c.Patience); ; {
		m := c.read(until)
		switch {
		case m == nil:
		case slices.Contains(ids, m.ID):
			return m
		case m.ID == wire.BasicDeliver:
			c.inbox = append(c.inbox, *m)
			continue
		case m.ID == wire.ConnectionClose && m.Code == wire.AccessRefused && c.Login.mayBeUnknownAt(c.addr):
		case m.ID == wire.ConnectionClose && m.Code == wire.ResourceError: // a quota or a memory limit
		case m.ID == wire.ChannelClose && ids[0] == wire.TxCommitOK && strings.Contains(m.Text, "partial tx completion"):
		case m.ID != wire.ConnectionClose || m.Code != wire.ConnectionForced && m.Code != wire.InternalError:
			c.w.Fail("%s sent the AMQP method %x with %q, instead of one of %x", c.addr, m.ID, m.Text, ids)
		}
		c.fail()
		return nil
	}
}

// read returns the next method with its body, or nil.
func (c *AMQPClient) read(until host.Time) *amqpconn.Message {
	c.conn.SetDeadlines(until, until)
	m, err := amqpconn.Read(c.conn)
	if _, malformed := errors.AsType[*wire.Error](err); malformed {
		c.w.Fail("%s sent a malformed AMQP frame: %w", c.addr, err)
	}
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
