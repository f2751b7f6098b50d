package userapi

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/schema"
)

// Relay reaches the brokers. node.ConsoleRelay implements it.
type Relay interface {
	// Begin returns the scope for the calls of one HTTP request.
	Begin() (*host.Scope, func())
	// Call calls the broker that is advertised as addr, or the nearest one if addr is empty.
	Call(sc *host.Scope, addr string, call *console.Call) *console.Result
}

// seedAddr stands for the nearest broker. It is never resolved.
const seedAddr = "console.invalid:1"

// caller makes the calls of one HTTP request.
type caller struct {
	relay  Relay
	scope  *host.Scope
	user   string // empty if anonymous
	client string // the browser's address

	schemas *schema.Registry // the user's
}

func (c caller) call(addr string, call console.Call) (*console.Result, error) {
	call.User, call.Client = c.user, c.client
	result := c.relay.Call(c.scope, addr, &call)
	if result.Err != nil {
		return nil, result.Err
	}
	return result, nil
}

// newClient returns a Kafka client that opens no socket.
func (c caller) newClient() (*kgo.Client, error) {
	return kgo.NewClient(
		kgo.SeedBrokers(seedAddr), kgo.ClientID("weir-console"), kgo.Dialer(c.dial), kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(console.CallTimeout), kgo.RequestRetries(4),
		kgo.RetryBackoffFn(func(tries int) time.Duration { return time.Duration(tries) * 100 * time.Millisecond }),
	)
}

func (c caller) dial(_ context.Context, _, addr string) (net.Conn, error) {
	if addr == seedAddr {
		addr = ""
	}
	near, far := net.Pipe()
	conn := &relayedConn{Conn: near}
	go func() {
		err := c.serve(far, addr)
		conn.failure.Store(&err)
		_ = far.Close()
	}()
	return conn, nil
}

// serve relays the requests of one connection until the client closes it, or a call fails.
func (c caller) serve(conn net.Conn, addr string) error {
	for {
		var size [4]byte
		if _, err := io.ReadFull(conn, size[:]); err != nil {
			return err
		}
		frame := make([]byte, len(size)+int(binary.BigEndian.Uint32(size[:])))
		copy(frame, size[:])
		if _, err := io.ReadFull(conn, frame[len(size):]); err != nil {
			return err
		}
		result, err := c.call(addr, console.Call{Op: console.OpKafka, Frame: frame})
		if err != nil {
			return err
		}
		if _, err := conn.Write(result.Frame); err != nil {
			return err
		}
	}
}

// relayedConn makes Read return the error of a failed call instead of the end of the connection. The Kafka client then
// reports that error and does not retry.
type relayedConn struct {
	net.Conn
	failure atomic.Pointer[error]
}

func (c *relayedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if failure := c.failure.Load(); err != nil && failure != nil {
		err = *failure
	}
	return n, err
}
