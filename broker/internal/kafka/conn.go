package kafka

import (
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/zoneroute/tunnel"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/transfer"
)

// idleForever stands for connections that may stay idle without limit. A deadline this far away does not overflow.
const idleForever = 365 * 24 * time.Hour

// conn is one client connection: a reader task that decodes requests and begins them, and, while there are any,
// a responder task that answers them in order (DESIGN §3).
//
//	reader:    header ─ body ─ decode ─ begin (Produce appends) ─▶ answers ─▶ next request
//	responder:                                          answers ─▶ finish (waits) ─ writev of all that are ready
type conn struct {
	srv     *Server
	client  *frontend.Conn
	nc      host.Conn      // client's socket
	tunnel  *tunnel.Stream // nc, if the client is behind an entry broker
	sc      *host.Scope
	answers callQueue
	meter   connMeter
	hints   connHints
	escape  escape

	wantsAliases atomic.Bool // its ApiVersions request has asked for them

	identity  *access.Client // reader task only; nil before the first request
	session   saslSession    // reader task only
	openedAt  host.Time
	rerouteAt host.Time // reader task only; see checkRoute

	steeredUntil host.Time // reader task only; see steer

	enrollments enrollments    // reader task only
	latest      latestRequests // reader task only
	held        *heldBatches   // reader task only; nil until a batch has to wait for its partition

	arriving *transfer.Hold // reader task only; nil until a request exceeds the read buffer
	credit   int            // reader task only; about the largest of its recent such requests

	receiver *transfer.Peer // responder only; nil until a response needs copied
	copied   *transfer.Hold // responder only; see fetchBuffers.addCopy and call.reserve
	reserved int            // responder only; for the response that is being built

	answered atomic.Bool       // a responder has the connection, or who ends it; the fields of out are its own
	in       intake            // reader task only
	name     string            // the client id of its latest request; reader task only
	armed    host.Time         // the read deadline within a request, 0 between requests; reader task only
	out      outlet            // responder only
	consumer *replica.Consumer // responder only; nil until the first Fetch
	pace     replica.Pace      // responder only
	served   servedPartition   // responder only; where its latest response with records ended

	caughtUpAt host.Time // see call.catchUp; the handlers that use it run one at a time

	inFlight    atomic.Int32 // requests whose responses have not been written, or about closedIdle
	respondedAt atomic.Int64 // the host.Time of the latest response

	urgent    atomic.Int32 // calls in line that a Fetch before them does not keep waiting: all but Fetch
	mu        host.Mutex   // guards the fields below, and orders what sets deadlines
	waiting   host.Parker  // the responder's, while a Fetch long-polls
	readBy    host.Time    // the connection's deadlines
	writtenBy host.Time
}

// serve runs a connection until it ends and closes it.
func (s *Server) serve(client *frontend.Conn) {
	c := &conn{srv: s, pace: s.Partitions.NewPace(), openedAt: s.h.Now()}
	c.client, c.nc, c.sc = client, client.Conn, client.Scope
	c.tunnel, _ = c.nc.(*tunnel.Stream)
	if c.usesSASL() {
		c.session.loginBy = s.h.Now().Add(access.LoginTimeout)
	}
	c.open()
	defer c.end()
	if s.sup.Draining() {
		return // Stop may not have seen it
	}
	if client.Suspended() {
		return // before ApiVersions: clients ask a broker that has answered it for metadata
	}
	err := c.read()
	c.held.awaitAcksZero()
	if errors.Is(err, errLoginFailed) {
		return // the pending responses are still written
	}
	if errors.Is(err, errRerouted) || errors.Is(err, errHinted) || errors.Is(err, tunnel.ErrDrained) {
		c.urgent.Add(1) // ends the long polls
		c.wake()
		return
	}
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, host.ErrReset) &&
		!errors.Is(err, host.ErrClosed) && c.sc.Err() == nil && !s.sup.Draining() {
		s.counters.BadRequests.Add(1)
		s.h.Log().Warn("client connection closed", "client", c.nc.Peer().Addr, "error", err)
	}
	if err != nil && !s.sup.Draining() {
		client.Cancel() // nobody is there to hear the answers
	}
}

func (c *conn) open() {
	c.mu.Init(c.srv.h)
	c.answers.mu.Init(c.srv.h)
	c.in.init(c.srv.h, requestSocket{c.client}, &c.srv.buffers, c.arm, c.disarm, c.extendIdle)
	c.boundReads(c.srv.h.Now() + c.idleMax())
	if c.tunnel != nil {
		c.tunnel.OnReset(c.client.Cancel)
	}
	c.client.Pipeline.WakePoll = c.wake
	c.client.OnDrain(c.drain)
	c.client.OnSuspend(c.client.Abort)
	c.hints.init(c)
}

// end comes when nothing is read any more. Whoever answers for the connection then ends it: if nobody does, the reader,
// which answers first what it read when the last responder was about to leave.
func (c *conn) end() {
	c.in.close()
	if pending := c.answers.close(); pending {
		probe.Hit(probe.BrokerAnswersPending)
	}
	if c.claim() {
		c.respond()
	}
}

// shut ends the connection for good.
func (c *conn) shut() { _ = c.client.Close() }

const keyFetch = int16(kmsg.Fetch)

// enqueue hands the call to the responder and tells a Fetch that long-polls there to answer at once.
func (c *conn) enqueue(call *call) {
	c.inFlight.Add(1)
	if call.key != keyFetch {
		c.urgent.Add(1)
	}
	c.answers.push(call)
	if c.claim() {
		c.srv.answerFor(c)
	} else {
		c.wake()
	}
}

// claim reports whether the connection had no responder. The caller sees to it that it has one now, or ends it.
func (c *conn) claim() bool { return !c.answered.Load() && c.answered.CompareAndSwap(false, true) }

// wake makes a Fetch that long-polls look again.
func (c *conn) wake() {
	if !c.client.Pipeline.Polling.Load() {
		return // who begins to wait from now on sees first what has changed
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting != nil {
		c.waiting.Unpark()
	}
}

// clientID returns p as a string, without a new one while the client keeps its name.
func (c *conn) clientID(p []byte) string {
	if c == nil {
		return string(p)
	}
	if c.name != string(p) {
		c.name = string(p)
		c.client.SetName(c.name)
	}
	return c.name
}

// cutOff lets the client take its answers until t, unless the connection is being drained.
func (c *conn) cutOff(t host.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writtenBy = t
	if !c.srv.sup.Draining() {
		c.nc.SetDeadlines(c.readBy, t)
	}
}

// arm bounds the reads from now on, by latest at the latest: the client is in the middle of a request.
func (c *conn) arm(latest host.Time) {
	if by := min(c.srv.h.Now()+readStallMax, latest); c.armed < by-readStallSlack {
		c.armed = by
		c.boundReads(by)
	}
}

// disarm replaces that bound with the idle timeout: the client is between two requests.
func (c *conn) disarm() {
	if c.armed != 0 {
		c.armed = 0
		c.boundReads(c.srv.h.Now() + c.idleMax())
	}
}

// extendIdle handles a read deadline that expired between two requests, and reports whether the connection stays open.
// Requests do not move that deadline, so a busy connection comes here once per idleMax.
func (c *conn) extendIdle() bool {
	now := c.srv.h.Now()
	until := now + c.idleMax()
	if c.inFlight.Load() == 0 {
		until = host.Time(c.respondedAt.Load()) + c.idleMax()
	}
	if until <= now || c.session.loginBy != 0 || c.srv.sup.Draining() {
		return false
	}
	c.boundReads(until)
	return true
}

// idleMax is how long the connection stays open without a request in flight.
func (c *conn) idleMax() host.Time {
	return host.Time(min(c.srv.Topics.AppliedSettings().Duration(clustersettings.ConnectionIdle), idleForever))
}

func (c *conn) boundReads(t host.Time) {
	if c.session.loginBy != 0 {
		t = min(t, c.session.loginBy)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readBy = t
	if !c.srv.sup.Draining() {
		c.nc.SetDeadlines(t, c.writtenBy)
	}
}

// drain ends the reading; what was read is answered until t.
func (c *conn) drain(t host.Time) {
	c.mu.Lock()
	c.nc.SetDeadlines(c.srv.h.Now(), t)
	c.mu.Unlock()
	c.wake()
}

// behind reports whether a request that should not wait is behind the Fetch being answered. Another Fetch may: two that
// ended each other's wait would go round without a pause.
func (c *conn) behind() bool { return c.urgent.Load() > 0 }

// interrupts reports whether a long poll that was received at some time has to respond now.
func (c *conn) interrupts(received host.Time) bool {
	return c.behind() || c.srv.sup.Draining() || c.client.MustEndPoll(received)
}

// setWaiting names the parker to wake when another request arrives; nil for none.
func (c *conn) setWaiting(p host.Parker) {
	c.mu.Lock()
	c.waiting = p
	c.client.Pipeline.Polling.Store(p != nil)
	c.mu.Unlock()
}
