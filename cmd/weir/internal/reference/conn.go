package reference

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/harness/kafkawire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

const (
	topic          = "reference"
	requestTimeout = 30 * time.Second
	dialTimeout    = 10 * time.Second // socket.connection.setup.timeout.ms
	retryBackoff   = 100 * time.Millisecond
)

// conn is a Kafka connection. It dials when needed.
type conn struct {
	h    host.Host
	addr string
	origin
	open host.Conn
	wire kafkawire.Client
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
	if err != nil || !c.isApplication() {
		return err
	}
	if c.zone != "" {
		c.wire.ID = "zone=" + c.zone
		sim.Label(c.open, c.label)
	}
	// Brokers choose their failover hints by this name.
	hello := &kmsg.ApiVersionsRequest{Version: 3, ClientSoftwareName: "apache-kafka-java", ClientSoftwareVersion: "4.1.0"}
	if err = c.exchange(hello, &kmsg.ApiVersionsResponse{}); err != nil {
		c.close()
	}
	return err
}

func (c *conn) exchange(req kmsg.Request, resp kmsg.Response) error {
	deadline := c.h.Now().Add(requestTimeout)
	c.open.SetDeadlines(deadline, deadline)
	return c.wire.Call(c.open, req, resp)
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
