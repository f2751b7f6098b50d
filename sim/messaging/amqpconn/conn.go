package amqpconn

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/clientconn"
)

// Conn is a connection with one channel.
type Conn struct {
	*clientconn.Conn
	// Deliveries are those that Await has passed. The caller removes them.
	Deliveries []Message
}

// UnexpectedError is a method that the client was not waiting for, such as Connection.Close.
type UnexpectedError struct {
	*Message
	Addr string
	Want []amqpwire.MethodID
}

func (e *UnexpectedError) Error() string {
	return fmt.Sprintf("%s sent the AMQP method %x with %q, instead of one of %x", e.Addr, e.ID, e.Text, e.Want)
}

// Open opens the connection and [Channel].
func (c *Conn) Open(h Handshake) error {
	for _, step := range h.Steps() {
		if err := c.Send(step.Request); err != nil {
			return err
		}
		if step.Response == 0 {
			continue
		}
		if _, err := c.Await(c.Deadline(), step.Response); err != nil {
			return err
		}
	}
	return nil
}

// Post sends a method and does not wait.
func (c *Conn) Post(m amqpwire.Method) error { return c.Send(Encode(m)) }

// Call sends a request and returns its response, which has the next id unless others are given.
func (c *Conn) Call(m amqpwire.Method, responses ...amqpwire.MethodID) (*Message, error) {
	if err := c.Post(m); err != nil {
		return nil, err
	}
	if responses == nil {
		responses = []amqpwire.MethodID{m.ID + 1}
	}
	return c.Await(c.Deadline(), responses...)
}

// Await returns the next of some methods. It keeps the deliveries that it passes, and returns an [UnexpectedError] for
// any other method.
func (c *Conn) Await(until host.Time, ids ...amqpwire.MethodID) (*Message, error) {
	for {
		m, err := clientconn.Receive(c.Conn, until, Read)
		switch {
		case err != nil:
			return nil, err
		case slices.Contains(ids, m.ID):
			return m, nil
		case m.ID != amqpwire.BasicDeliver:
			return nil, &UnexpectedError{m, c.Addr, ids}
		}
		c.Deliveries = append(c.Deliveries, *m)
	}
}
