package grpcwire

import (
	"errors"
	"io"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// PrefixBytes begin each message of a Stream: a flag for compression, and the length as a big-endian uint32.
const PrefixBytes = 5

// ErrOtherProtocol ends a connection whose first bytes are not those of the Transport.
var ErrOtherProtocol = errors.New("the client does not speak gRPC")

// Transport serves the calls of connections.
type Transport interface {
	// Serve returns when the connection has ended. Calls may still be running then, with their scopes canceled.
	Serve(h host.Host, c *Conn) error
}

// Conn is a connection with what serves it.
type Conn struct {
	host.Conn
	Scope *host.Scope // the parent of the calls' scopes
	// When Accepting ends, the client is told to make further calls elsewhere. Those in progress go on.
	Accepting *host.Scope
	Idle      time.Duration // closes the connection once it has had no call for so long
	// Calls is how many calls the client may have in progress. It queues further ones. 0 is the transport's default.
	Calls int
	// Handle runs in a task for each call. Its scope has the client's deadline, and ends if the client cancels.
	Handle func(*host.Scope, Stream) Status
	// Refuse gets the connection of another protocol from its first byte, for a limited time, before Serve returns.
	Refuse func(io.ReadWriter)
}

// Stream is one call. Until Conn.Handle returns, one task at a time may read, and one may write.
type Stream interface {
	Method() string            // such as "/package.Service/Method"
	Header(name string) string // name is in canonical form, such as "X-Mq-Date-Time"
	// Read fills p with the next bytes of the client's messages. It returns io.EOF if there are no more. With a timeout
	// of 0 it waits until Conn.Accepting ends. After an error, nothing more can be read.
	Read(p []byte, timeout time.Duration) error
	// Write sends the next bytes of messages. If the client does not take them in time, it closes the connection.
	Write(p []byte, timeout time.Duration) error
}

// Status ends a call. The zero value is success.
type Status struct {
	Code    int
	Message string
}

// The codes of gRPC that the broker uses.
const (
	InvalidArgument = 3
	Unimplemented   = 12
	Unavailable     = 14
)
