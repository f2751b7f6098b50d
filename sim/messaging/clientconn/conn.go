package clientconn

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
)

var (
	// ErrUnserved wraps every failure of the network. Any other error means that the server has broken its protocol.
	ErrUnserved = errors.New("not served")
	// ErrSilent is the ErrUnserved of a read that has timed out. The connection is still usable.
	ErrSilent = fmt.Errorf("%w: no response", ErrUnserved)
)

// readBytes is the least room that a read has.
const readBytes = 1 << 10

// HTTPClient sends requests over one connection.
type HTTPClient interface {
	Do(r httpwire.Request, body []byte) (*httpwire.Response, error)
}

// Conn is a client's connection to one server.
type Conn struct {
	host.Conn
	Addr string
	// Deadline returns when a write or a request that begins now times out, or 0 for never.
	Deadline func() host.Time
	// HTTP frames the requests of Do. If it is nil, they have the simulator's framing.
	HTTP HTTPClient
	// Sign signs each request of Do. It may be nil.
	Sign func(r *httpwire.Request, body []byte)

	received []byte // and not yet part of a packet that Receive has returned
}

// Dial makes one attempt to connect within a timeout. deadline becomes Conn.Deadline.
func Dial(h host.Host, sc *host.Scope, addr string, timeout time.Duration, deadline func() host.Time) (*Conn, error) {
	sc, cancel := sc.Child(h.Now().Add(timeout))
	defer cancel()
	conn, err := h.Network().Dial(sc, addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnserved, err)
	}
	return &Conn{Conn: conn, Addr: addr, Deadline: deadline}, nil
}

// HangUp closes the connection, unless it is nil.
func (c *Conn) HangUp() {
	if c != nil {
		_ = c.Close() // the server may have reset it
	}
}

// StartRequest gives the next writes and reads until the deadline, and wait more for a long poll. It returns that time.
func (c *Conn) StartRequest(wait time.Duration) host.Time {
	until := c.Deadline().Add(wait)
	c.SetDeadlines(until, until)
	return until
}

// Send writes data in one write.
func (c *Conn) Send(data []byte) error {
	c.StartRequest(0)
	if _, err := c.Write(data); err != nil {
		return fmt.Errorf("%w: writing to %s: %w", ErrUnserved, c.Addr, err)
	}
	return nil
}

// Receive returns the next packet, which read decodes. It waits until a time, or for ever if that is 0. A failure
// consumes nothing, so a client can go on after ErrSilent.
func Receive[P any](c *Conn, until host.Time, read func(io.Reader) (P, error)) (P, error) {
	c.SetDeadlines(until, until)
	r := &reader{conn: c}
	packet, err := read(r)
	if err == nil {
		c.received = c.received[r.consumed:]
	}
	return packet, err
}

// reader reads what a connection has received, and leaves it there.
type reader struct {
	conn     *Conn
	consumed int
}

func (r *reader) Read(p []byte) (int, error) {
	if r.consumed == len(r.conn.received) {
		if err := r.conn.fill(); err != nil {
			return 0, err
		}
	}
	n := copy(p, r.conn.received[r.consumed:])
	r.consumed += n
	return n, nil
}

func (c *Conn) fill() error {
	c.received = slices.Grow(c.received, readBytes)
	n, err := c.Read(c.received[len(c.received):cap(c.received)])
	c.received = c.received[:len(c.received)+n]
	switch {
	case n > 0:
		return nil
	case errors.Is(err, host.ErrTimeout):
		return ErrSilent
	}
	return fmt.Errorf("%w: reading from %s: %w", ErrUnserved, c.Addr, err)
}

// Watch keeps what arrives until a time, as the reader of a real client does while its application is busy. It returns
// an error if the connection ends before then.
func (c *Conn) Watch(until host.Time) error {
	c.SetDeadlines(until, until)
	for {
		switch err := c.fill(); {
		case errors.Is(err, ErrSilent):
			return nil
		case err != nil:
			return err
		}
	}
}

// Unread returns the bytes that have arrived, and that Receive has not returned.
func (c *Conn) Unread() []byte { return c.received }

// ReadSized reads a frame that begins with its size, as those of Kafka and of RocketMQ's remoting protocol do. It
// returns the frame without the size.
func ReadSized(r io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return nil, err
	}
	frame := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err := io.ReadFull(r, frame)
	return frame, err
}

// Do makes an HTTP request. wait is its long poll. After an error, or a response with Close, the connection is useless.
func (c *Conn) Do(r httpwire.Request, body []byte, wait time.Duration) (*httpwire.Response, error) {
	if c.HTTP == nil {
		c.HTTP = simhttp.NewClient(c.Conn)
	}
	c.StartRequest(wait)
	r.Host = c.Addr
	if c.Sign != nil {
		c.Sign(&r, body)
	}
	resp, err := c.HTTP.Do(r, body)
	if err != nil {
		return nil, fmt.Errorf("%w: a request to %s: %w", ErrUnserved, c.Addr, err)
	}
	return resp, nil
}
