package reference

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
)

const (
	topic          = "reference"
	requestTimeout = 30 * time.Second
	dialTimeout    = 10 * time.Second // socket.connection.setup.timeout.ms
	retryBackoff   = 100 * time.Millisecond
)

// conn is a Kafka connection with one request in flight. It dials when needed and speaks no flexible version.
type conn struct {
	h           host.Host
	addr        string
	open        host.Conn
	correlation int32
	buf         []byte
}

// call sends req and decodes the response into resp, which refers to the connection's buffer until the next call.
func (c *conn) call(sc *host.Scope, req kmsg.Request, resp kmsg.Response) (err error) {
	if c.open == nil {
		if c.open, err = c.h.Network().Dial(sc, c.addr); err != nil {
			return err
		}
	}
	if err = c.exchange(req, resp); err != nil {
		c.close()
	}
	return err
}

func (c *conn) exchange(req kmsg.Request, resp kmsg.Response) error {
	deadline := c.h.Now().Add(requestTimeout)
	c.open.SetDeadlines(deadline, deadline)
	c.correlation++
	c.buf = new(kmsg.RequestFormatter).AppendRequest(c.buf[:0], req, c.correlation)
	if _, err := c.open.Write(c.buf); err != nil {
		return err
	}
	if _, err := io.ReadFull(c.open, c.buf[:8]); err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint32(c.buf)) - 4
	if got := int32(binary.BigEndian.Uint32(c.buf[4:])); got != c.correlation || size < 0 {
		return fmt.Errorf("%s responded to request %d instead of %d", c.addr, got, c.correlation)
	}
	c.buf = slices.Grow(c.buf[:0], size)[:size]
	if _, err := io.ReadFull(c.open, c.buf); err != nil {
		return err
	}
	resp.SetVersion(req.GetVersion())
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
