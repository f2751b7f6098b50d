package reference

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/sim"
)

const (
	topic          = "reference"
	requestTimeout = 30 * time.Second
	dialTimeout    = 10 * time.Second // socket.connection.setup.timeout.ms
	retryBackoff   = 100 * time.Millisecond
)

// conn is a Kafka connection. It dials when needed and speaks no flexible version.
type conn struct {
	h    host.Host
	addr string
	origin
	open        host.Conn
	correlation int32
	out, buf    []byte
}

// call sends req and decodes the response into resp, which refers to the connection's buffer until the next call.
func (c *conn) call(sc *host.Scope, req kmsg.Request, resp kmsg.Response) (err error) {
	if err = c.dial(sc); err != nil {
		return err
	}
	if err = c.exchange(req, resp); err != nil {
		c.close()
	}
	return err
}

func (c *conn) dial(sc *host.Scope) (err error) {
	if c.open != nil {
		return nil
	}
	c.open, err = c.h.Network().Dial(sc, c.addr)
	if err == nil && c.zone != "" {
		sim.Label(c.open, c.label)
	}
	return err
}

func (c *conn) exchange(req kmsg.Request, resp kmsg.Response) error {
	deadline := c.h.Now().Add(requestTimeout)
	c.open.SetDeadlines(deadline, deadline)
	if err := c.send(req); err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
	return c.receive(c.correlation, resp)
}

func (c *conn) send(req kmsg.Request) error {
	format := new(kmsg.RequestFormatter)
	if c.zone != "" {
		format = kmsg.NewRequestFormatter(kmsg.FormatterClientID("zone=" + c.zone))
	}
	c.correlation++
	c.out = format.AppendRequest(c.out[:0], req, c.correlation)
	_, err := c.open.Write(c.out)
	return err
}

// receive decodes the next response into resp, which must have its version.
func (c *conn) receive(correlation int32, resp kmsg.Response) error {
	c.buf = slices.Grow(c.buf[:0], 8)[:8]
	if _, err := io.ReadFull(c.open, c.buf[:8]); err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint32(c.buf)) - 4
	if got := int32(binary.BigEndian.Uint32(c.buf[4:])); got != correlation || size < 0 {
		return fmt.Errorf("%s responded to request %d instead of %d", c.addr, got, correlation)
	}
	c.buf = slices.Grow(c.buf[:0], size)[:size]
	if _, err := io.ReadFull(c.open, c.buf); err != nil {
		return err
	}
	return resp.ReadFrom(c.buf)
}

func (c *conn) close() {
	if c.open != nil {
		_ = c.open.Close() // it may be broken already
		c.open = nil
	}
}

// retriable reports whether a Kafka client retries a produce or fetch that failed with this code.
func retriable(code int16) bool {
	const (
		unknownTopicOrPartition, leaderNotAvailable, notLeaderOrFollower = 3, 5, 6
		requestTimedOut, kafkaStorageError                               = 7, 56
	)
	switch code {
	case unknownTopicOrPartition, leaderNotAvailable, notLeaderOrFollower, requestTimedOut, kafkaStorageError:
		return true
	}
	return false
}
