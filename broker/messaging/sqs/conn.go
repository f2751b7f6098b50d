package sqs

import (
	"bufio"
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// headBytes holds the request line and headers. A signed request with a session token has about 2 KiB.
	headBytes = 8 << 10
	// smallBytes is the largest body that a connection reads or writes without reserving memory for the transfer. So an
	// ordinary request never waits for large ones that are slow.
	smallBytes = 32 << 10
	// connBytes is the memory of a connection: its buffer, a small body and the stacks of two tasks.
	connBytes = headBytes + smallBytes + 16<<10
	// copies is how many copies of a body are in memory while it is served: as received, decoded, and in a record batch.
	copies = 3

	// A request's head has stallMax to arrive. Each stepBytes of a body get another stallMax, in either direction.
	stallMax  = 10 * time.Second
	stepBytes = 256 << 10
	// memoryWaitMax is well below the SDKs' timeouts, so that they see a refusal and back off.
	memoryWaitMax = 10 * time.Second
	// callMax bounds an operation besides its long poll. It outlasts a failover, and ends before an SDK gives up.
	callMax = 35 * time.Second
	// quotaWaitMax is how long a request waits for its client's quota before it is refused.
	quotaWaitMax = 5 * time.Second
	// discardBytesMax is how much of a refused body is read, so that its sender gets to read the response.
	discardBytesMax = 64 << 20
	// idleMax stands for no limit. A deadline this far away does not overflow.
	idleMax = 365 * 24 * time.Hour
)

// conn serves the HTTP requests of one connection, one after the other, in one task. During a long poll, a second task
// (the watcher) waits for the next byte from the client, and ends the poll if the client has gone. Otherwise the poll
// would lease messages to nobody, and they would stay hidden until their visibility timeout. Only one of the two tasks
// uses the reader at a time, so conn needs no lock.
type conn struct {
	*Server
	nc     *frontend.Conn
	proto  *protocol
	in     *bufio.Reader
	peer   *transfer.Peer // of both directions, which take turns
	credit int            // the size of the latest body; see transfer.Body
	// client sent the last request. On a listener that requires a login, each request is verified by itself.
	client   *access.Client
	loggedIn bool // a signature has been verified, or none is needed
	answered bool // a response has been written

	// polls ends when the client goes away during a long poll.
	polls    *host.Scope
	endPolls func()
	// watcher completes when the task that watch has started stops using in, because it has seen the next request or the
	// end of the connection. It is nil if there is no such task.
	watcher *host.Future[struct{}]
}

func (s *Server) serve(nc *frontend.Conn, proto *protocol) {
	defer func() { _ = nc.Close() }()
	c := &conn{Server: s, nc: nc, proto: proto, in: bufio.NewReaderSize(nc, headBytes)}
	c.peer = nc.NewPeer(transfer.Patience)
	c.loggedIn = !nc.Listener.Security.RequiresLogin()
	c.polls, c.endPolls = nc.Scope.Child(0)
	nc.OnSuspend(nc.Cancel)
	nc.MoveByAsking(nc.DismissIfIdle) // a request in progress gets a response with Connection: close
	for c.awaitRequest() == nil && nc.BeginRequest() && c.exchange() {
		nc.EndRequest()
	}
}

// allow sets the deadline of reads and writes, but never undoes a drain's.
func (c *conn) allow(read, write time.Duration) {
	now := c.h.Now()
	c.nc.SetDeadlines(now.Add(read), now.Add(write))
	if c.nc.Draining() {
		c.nc.SetDeadlines(now, now.Add(write))
	}
}

func (c *conn) awaitRequest() error {
	idle := min(c.topics.AppliedSettings().Duration(clustersettings.ConnectionIdle), idleMax)
	if !c.loggedIn {
		idle = min(idle, access.LoginTimeout)
	}
	c.allow(idle, idle) // a TLS handshake writes
	if watcher := c.watcher; watcher != nil {
		c.watcher = nil
		_, err := watcher.Wait(c.nc.Scope, 0)
		return err
	}
	_, err := c.in.Peek(1)
	return err
}

// watch starts the watcher, which cancels c.polls if the client goes away before its next request.
func (c *conn) watch() {
	c.allow(idleMax, stallMax)
	watcher := &host.Future[struct{}]{}
	watcher.Init(c.h)
	c.watcher = watcher
	c.h.Go(c.nc.Scope, "sqs.watch", func(*host.Scope) {
		_, err := c.in.Peek(1)
		// A timeout is the broker's drain, at which the bus ends a poll without abandoning leases.
		if err != nil && !errors.Is(err, host.ErrTimeout) {
			c.endPolls()
		}
		watcher.Complete(struct{}{}, err)
	})
}

// exchange reads a request and responds to it. It reports whether the connection is good for another.
func (c *conn) exchange() bool {
	c.nc.Counters.Requests.Add(1)
	k := &call{conn: c, Request: &httpwire.Request{}, id: c.newID()}
	defer k.bill()
	resp, err := k.run()
	bytes := len(k.body)
	k.release()
	if err != nil && c.nc.Suspended() {
		err = errSuspended
	}
	if err != nil {
		resp = k.refuse(refusalOf(err), bytes)
	}
	if len(resp.Body) <= smallBytes {
		return k.respond(resp)
	}
	size := len(resp.Body)
	memory := k.gateway.Memory.For(k.client)
	memory.AddUnsent(int64(size))
	defer memory.AddUnsent(-int64(size))
	hold := c.nc.DeliveryHold(k.client, c.peer)
	hold.Force(size)
	defer hold.Release()
	return k.respond(resp)
}

// write sends the parts of a response, in steps that each have their own deadline.
func (c *conn) write(head, body []byte) error {
	c.allow(idleMax, stallMax)
	if !c.answered {
		// Send the first byte of the first response separately. Closing a connection after a single write would reset it
		// (host.OrderlyAfter), and lose the response.
		c.answered = true
		if _, err := c.nc.Write(head[:1]); err != nil {
			return err
		}
		head = head[1:]
	}
	for {
		step := body[:min(len(body), stepBytes)]
		body = body[len(step):]
		if _, err := c.peer.Write(c.nc.Writev, head, step); err != nil || len(body) == 0 {
			return err
		}
		head = nil
		c.allow(idleMax, stallMax)
	}
}
