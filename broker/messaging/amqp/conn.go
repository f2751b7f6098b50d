package amqp

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/frontend"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// closeTimeout bounds each step in which the broker ends a connection: the last confirms, the writing, and the
	// client's response. All three fit the time that a stopping broker gives.
	closeTimeout = 400 * time.Millisecond
	// lingerTimeout is how long a client has to hang up after connection.close-ok. Its other threads may still write.
	lingerTimeout = 3 * time.Second
	channelBytes  = 1 << 10
)

var (
	errShuttingDown = wire.Errorf(wire.ConnectionForced,
		"the broker is stopping or has dismissed the client; connect again")
	errSuspended = wire.Errorf(wire.ConnectionForced, frontend.SuspendedText)
	// errClosed ends the reading after the client's connection.close.
	errClosed = errors.New("the client has closed the connection")
	// errLost ends a connection that can carry no reason.
	errLost = errors.New("the connection is lost")
)

// conn is one AMQP client connection. One task reads frames and executes methods in order, and another writes the
// output. Deliveries and the outcomes of published messages arrive from other tasks, which take mu and only queue
// frames, so a client that does not read blocks none of them.
//
// Publishing does not wait for the write. Instead, reading pauses while storingBytesMax of messages have no outcome.
// The connection sends connection.close-ok only once all its messages and acknowledgements are durable, and it ends
// with an error if a message fails that no confirm can report. So a client that closes cleanly has lost nothing
// (rule 87).
//
// mu also guards the connection's channels and consumers.
type conn struct {
	*frontend.Conn
	s *Server

	// Set by the handshake, which holds mu for those that the writing task reads.
	client         *access.Client
	topology              // only the reading task uses its vhost and owns
	user           string // the name that a message's user-id must match
	profile        profile
	frameMax       int
	channelMax     uint16
	heartbeat      time.Duration
	notifiesCancel bool // the client accepts basic.cancel
	livePrefetch   bool // it expects basic.qos to apply to running consumers
	// The memory budgets of the Server and the Gateway, with this client as the owner of what it takes.
	state, deliveries clientmem.Share
	requests          *frontend.RequestMemory
	storingBytesMax   int // reading pauses when storingBytes reaches this

	stateBytes atomic.Int64 // taken from state
	leaving    crew         // unregisters the consumers that have ended

	channels map[uint16]*channel // only the reading task changes it, and holds mu for that

	// Used by the reading task only.
	in     input
	method wire.Method // the method that was read last
	// closedChannels has the acknowledgements that the connection's close has to wait for.
	closedChannels bus.ClosedChannels

	mu                          host.Mutex // guards the fields below
	changed                     host.Cond
	reason                      error // why the broker ends the connection
	lost                        error // why a message without a confirm may not be stored
	readDeadline, writeDeadline host.Time
	loginUntil                  host.Time // when the client's token expires; 0 for never
	out                         output
	storingBytes                int // of the published messages that have no outcome yet
	unstored                    unstoredCopies
	starved                     starved // the consumers that wait for room in the output
}

// serve implements frontend.Protocol.Serve for the listener on a port.
func (s *Server) serve(socket *frontend.Conn, port int) {
	c := &conn{Conn: socket, s: s, frameMax: access.LoginBytesMax, channels: map[uint16]*channel{}}
	c.profile.port = port
	c.in.c = c
	c.out.c = c
	c.storingBytesMax = forward.Window(s.deps.Gateway.Memory.Size())
	c.in.sender = c.NewPeer(transfer.Patience)
	c.in.login = c.LoginHoldOf(c.in.sender)
	c.out.receiver = c.NewPeer(consumerPatience)
	c.out.muted = map[uint16]bool{}
	c.state = s.state
	c.deliveries = s.deliveries
	c.leaving.init(s, "broker.amqp.leave")
	c.mu.Init(s.h)
	c.changed.Init(s.h, &c.mu)
	c.out.wake.Init(s.h, &c.mu)
	c.OnDrain(func(host.Time) { c.end(errShuttingDown) })
	c.OnSuspend(c.suspend)
	if c.Draining() {
		c.end(errShuttingDown)
	}
	s.h.Go(c.Scope, "broker.amqp.write", c.out.run)
	err := c.handshake()
	if err == nil {
		c.MoveWhenSettled(&c.mu, c.endsHarmlessly)
	}
	for err == nil {
		err = c.serveFrame()
	}
	s.directory.remove(c)
	c.close(err)
}

func (c *conn) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (c *conn) send(channel uint16, m *wire.Method) {
	c.locked(func() { c.out.send(channel, m) })
}

// await waits until a condition holds, which it tests with the mutex held.
func (c *conn) await(sc *host.Scope, until host.Time, condition func() bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for !condition() {
		if err := c.changed.Wait(sc, until); err != nil {
			return err
		}
	}
	return nil
}

// setReadDeadline is called before each read. It extends the write deadline too, because a client that has sent
// something is alive, however slowly it reads.
func (c *conn) setReadDeadline(at host.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reason == nil {
		c.readDeadline = at
		c.extendWriteDeadline()
	}
}

// extendWriteDeadline gives the writing task another stallTimeout. c.mu is held.
func (c *conn) extendWriteDeadline() {
	c.writeDeadline = longtimer.AMQPWrite.Deadline(c.s.h, stallTimeout)
	c.SetDeadlines(c.readDeadline, c.writeDeadline)
}

// end makes the reading task close the connection. Only the first call's reason is kept.
func (c *conn) end(reason error) { c.locked(func() { c.endLocked(reason) }) }

func (c *conn) endLocked(reason error) {
	if c.reason == nil {
		c.reason = reason
		c.readDeadline = c.s.h.Now()
		c.SetDeadlines(c.readDeadline, c.writeDeadline)
		c.changed.Broadcast()
	}
}

// suspend sends connection.close itself, because the reading task may be waiting for another broker.
func (c *conn) suspend() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked(errSuspended)
	c.out.reportOutcomes()
	c.out.send(0, refusal(errSuspended).Close(wire.ConnectionClose, 0))
	c.out.seal()
}

// writeFailed ends the connection only if the write has timed out. After a reset, reading goes on, because a client may
// send its messages and leave without reading the confirms.
func (c *conn) writeFailed(err error) {
	if errors.Is(err, host.ErrTimeout) {
		c.end(errStalled)
	}
}

// hasRoom reports whether the connection may go on to its next frame or message. c.mu is held.
func (c *conn) hasRoom() bool {
	return c.storingBytes < c.storingBytesMax && c.out.replies < outputBytesMax
}

// awaitRoom waits until the connection may read on, or must end. A client that does not read its replies holds the
// memory of its unfinished messages just as one that stops sending does. So that wait is reported to in.sender as a
// stall.
func (c *conn) awaitRoom() error {
	var reason error
	unread := false
	err := c.await(c.Scope, 0, func() bool {
		if !unread && c.out.replies >= outputBytesMax {
			unread = true
			c.in.sender.BeginIO()
		}
		reason = c.reason
		return reason != nil || c.hasRoom()
	})
	if unread {
		c.in.sender.EndIO(0)
	}
	return cmp.Or(reason, err)
}

func (c *conn) serveFrame() error {
	if err := c.awaitRoom(); err != nil {
		return err
	}
	f, err := c.in.next()
	if err != nil {
		return c.readFailure(err)
	}
	if !c.BeginRequest() {
		return errShuttingDown
	}
	defer c.EndRequest()
	err = c.dispatch(f)
	if c.owns {
		c.Pin()
	}
	return err
}

func (c *conn) dispatch(f wire.Frame) (err error) {
	switch f.Type {
	case wire.FrameHeartbeat:
		return c.refreshHost()
	case wire.FrameMethod:
		c.CountRequest()
		err = c.method.Decode(f.Payload)
	case wire.FrameHeader, wire.FrameBody:
	default:
		return wire.Errorf(wire.FrameError, "unknown type of frame %d", f.Type)
	}
	isMethod := func(id wire.MethodID) bool { return f.Type == wire.FrameMethod && c.method.ID == id }
	switch ch := c.channels[f.Channel]; {
	case err != nil:
		return err
	case f.Channel == 0 && isMethod(wire.ConnectionClose):
		return errClosed
	case f.Channel == 0 && isMethod(wire.ConnectionUpdateSecret):
		return c.updateSecret(c.method.Data)
	case f.Channel == 0:
		return wire.Errorf(wire.CommandInvalid, "unexpected frame on channel 0")
	case isMethod(wire.ChannelOpen):
		return c.openChannel(f.Channel)
	case ch != nil:
		return ch.serveFrame(f)
	case isMethod(wire.ChannelCloseOK): // both sides closed the channel at once
		return nil
	}
	return wire.Errorf(wire.ChannelError, "expected 'channel.open' on channel %d", f.Channel)
}

func (c *conn) readFailure(err error) error {
	if _, malformed := errors.AsType[*wire.Error](err); malformed {
		return err
	}
	if errors.Is(err, host.ErrTimeout) && c.in.limit == 0 {
		return errSilent
	}
	return errLost
}

func (c *conn) openChannel(id uint16) error {
	switch {
	case c.channels[id] != nil:
		return wire.Errorf(wire.ChannelError, "second 'channel.open' seen")
	case id > c.channelMax:
		return wire.Errorf(wire.NotAllowed, "channel %d exceeds the negotiated channel_max of %d", id, c.channelMax)
	}
	if err := c.reserve(channelBytes); err != nil {
		return err
	}
	ch := newChannel(c, id)
	c.locked(func() { c.channels[id] = ch })
	c.send(id, &wire.Method{ID: wire.ChannelOpenOK})
	return nil
}

// close ends the connection. If the client has asked for that, it gets connection.close-ok only once all its work is
// durable and its exclusive queues are deleted. Otherwise the socket is closed first, because cleaning up may take
// long.
func (c *conn) close(cause error) {
	c.locked(func() {
		cause = cmp.Or(c.reason, cause)
		c.reason = cause
	})
	channels := slices.SortedFunc(maps.Values(c.channels), func(a, b *channel) int { return cmp.Compare(a.id, b.id) })
	for _, ch := range channels {
		ch.dropArriving() // others may wait for its memory, and cleaning up can take long
		ch.stopConsumers()
	}
	var last *wire.Method
	if errors.Is(cause, errClosed) {
		cause = c.cleanUp(channels)
		last = &wire.Method{ID: wire.ConnectionCloseOK}
	}
	if cause != nil && !errors.Is(cause, errLost) {
		last = refusal(cause).Close(wire.ConnectionClose, c.method.ID)
		c.logFailure(cause)
	}
	c.hangUp(last)
	_ = c.cleanUp(channels) // nobody is left to tell
	c.release(int(c.stateBytes.Load()))
	c.in.login.Release()
	_ = c.Close()
}

func (c *conn) logFailure(cause error) {
	if cause != errShuttingDown && cause != errSuspended {
		c.Counters.Errors.Add(1)
		c.s.warn("closing an AMQP connection", "client", c.Peer().Addr, "reason", cause)
	}
}

// hangUp sends the last method, unless that is nil, and closes the socket.
func (c *conn) hangUp(last *wire.Method) {
	soon := func() host.Time { return c.s.h.Now().Add(closeTimeout) }
	if last != nil {
		_ = c.await(c.Scope, soon(), func() bool { return c.storingBytes == 0 }) // what is later goes unconfirmed
	}
	c.locked(func() {
		c.out.reportOutcomes()
		if last != nil {
			c.out.send(0, last)
		}
		c.out.seal()
	})
	until := soon()
	if last != nil && last.ID == wire.ConnectionCloseOK { // no deadline: the client is reading until it gets this frame
		until = 0
	}
	written := c.await(c.Scope, until, func() bool { return c.out.ended }) == nil
	switch {
	case !written || last == nil:
	case last.ID == wire.ConnectionClose:
		c.in.awaitCloseOK(soon())
	default:
		c.in.discard(c.s.h.Now().Add(lingerTimeout))
	}
	c.Abort()
}

// flush returns once the messages of all channels, and the acknowledgements of the closed ones, are durable.
func (c *conn) flush(sc *host.Scope) error {
	// The acknowledgements come first, so that they share a write with the messages.
	ackErr := ackFailure(c.bus.FlushClosed(sc, &c.closedChannels))
	return cmp.Or(c.awaitStored(sc, func() bool { return c.storingBytes == 0 }), ackErr)
}

// cleanUp requeues the connection's unacknowledged messages, waits for its writes, and deletes its exclusive queues. It
// may be repeated. The reconciling loop deletes the queues that it leaves.
func (c *conn) cleanUp(channels []*channel) (err error) {
	for _, ch := range channels { // all at once, before any wait for a leader
		ch.requeueAll()
	}
	for _, ch := range channels {
		err = cmp.Or(err, ch.finish())
	}
	err = cmp.Or(err, c.flush(c.s.root()))
	if c.owns {
		c.owns = false
		err = cmp.Or(err, c.bus.Disown(c.s.root(), c.owner))
	}
	return err
}
