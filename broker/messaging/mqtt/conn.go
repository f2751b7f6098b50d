package mqtt

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// endGrace is how long the broker keeps reading from a connection that it ends. A client that reconnects at once has
	// already sent its last acknowledgements and its DISCONNECT on the old connection.
	endGrace = 100 * time.Millisecond
	// closeTimeout bounds the wait for the last responses, and again their sending.
	closeTimeout = 750 * time.Millisecond
	// bodyTimeout is how long a large packet may take to arrive, because it holds request memory meanwhile.
	bodyTimeout = time.Minute
	// stallTimeout is how long reading may stay paused, for example because the client reads no responses, before the
	// broker ends the connection.
	stallTimeout = 2 * time.Minute
	// requestBytesMax bounds the packets other than PUBLISH and CONNECT.
	requestBytesMax = 256 << 10
	// A connection may hold freeStateBytes of subscriptions and aliases even if the client memory is full, so that others
	// cannot lock ordinary devices out. The limit on connections bounds the total.
	freeStateBytes = 8 << 10
)

var (
	errShuttingDown = mqttproto.Errorf(mqttproto.ShuttingDown,
		"the broker is stopping or has dismissed the client; connect again")
	errSuspended    = mqttproto.Errorf(mqttproto.Unavailable, frontend.SuspendedText)
	errLoginExpired = mqttproto.Errorf(mqttproto.ConnectTimeMax, "the token has expired; connect with a new one")
	errSilent       = mqttproto.Errorf(mqttproto.KeepAliveTimeout, "the client was silent for too long")
	errStalled      = mqttproto.Errorf(mqttproto.QuotaExceeded, "the client does not read what it is sent")
	// errDisconnected ends the reading after a DISCONNECT.
	errDisconnected = errors.New("the client has disconnected")
)

// conn is one MQTT client connection. Its parts share its mutex:
//
//	in     stores what the client publishes, and acknowledges it in order
//	steps  runs the packets that have to wait, such as SUBSCRIBE, and those that must not overtake them
//	feed   tracks which messages the client's subscriptions have yet to be sent
//	out    writes packets, and tracks the deliveries that the client has not completed
//	saver  stores the session at its owner, which may be another broker
//
// One task reads from the socket. The tasks of the parts exist only while they have work, so an idle device costs
// little. The hub and the forwarder's callbacks take mu too, so it must never be held across I/O.
//
// Only the reading task closes the connection; other tasks call end to make it do so. It gives up the session last, so
// that a will follows the client's own messages and the next connection resumes from the final progress.
type conn struct {
	*frontend.Conn
	s         *Server
	transport transport
	index     int // in Server.conns; -1 before it is there

	// Set before Server.add.
	hub               *hub
	client            *access.Client
	requests          *frontend.RequestMemory // of its tenant
	user              clientmem.Owner         // nobody if anonymous
	clientID          string
	sessionKey        string // see mqttsession.Key
	holder            mqttsession.Holder
	encoder           mqttproto.Encoder
	packetMax         int             // the largest packet that the client may send
	terse             bool            // acknowledgements have no reason string
	loginUntil        host.Time       // when the client's token expires; 0 for never
	legacy, bridge    bool            // see mqttproto.Connect
	state, delivering clientmem.Share // of its tenant and user
	expiry            uint32          // the session expiry interval, in seconds
	persistent        bool            // the session outlives the connection

	accepted   atomic.Bool  // CONNACK is queued
	stateBytes atomic.Int64 // taken from state

	// Used by the reading task only.
	finalExpiry uint32 // expiry, unless a DISCONNECT has changed it
	discardWill bool   // true until CONNACK, after a normal DISCONNECT, or if the right to the will is lost
	willTopic   string // empty without a will
	unwatch     func() // stops watching the client's right to its session

	mu                          host.Mutex // guards the fields below
	changed                     host.Cond
	reason                      *mqttproto.Error // why the broker ends the connection
	readDeadline, writeDeadline host.Time
	serving                     bool // it is accepted and not closing
	closed                      bool // it has given up its session
	in                          inbox
	steps                       sequencer
	out                         sender
	feed                        feed
	saver                       saver
}

// serve implements frontend.Protocol.Serve.
func (s *Server) serve(accepted *frontend.Conn) {
	c := &conn{Conn: accepted, s: s, index: -1, discardWill: true, unwatch: func() {}}
	c.transport.c, c.in.c, c.out.c, c.feed.c, c.saver.c = c, c, c, c, c
	c.steps.c, c.feed.retained.c = c, c
	c.in.bytesMax = int64(forward.Window(s.deps.Gateway.Memory.Size()))
	c.mu.Init(s.h)
	c.changed.Init(s.h, &c.mu)
	c.OnDrain(func(host.Time) { c.end(errShuttingDown) })
	c.OnSuspend(c.suspend)
	if c.Draining() {
		c.end(errShuttingDown)
	}
	if err := c.connect(); err != nil {
		c.close(err)
		return
	}
	c.MoveWhenSettled(&c.mu, c.endsHarmlessly)
	// In a new task, because logging in and taking the session have grown the stack of this one.
	s.spawn("broker.mqtt.read", func(*host.Scope) { c.close(c.read()) })
}

// unavailable turns any failure into a refusal after which the client should connect again.
func unavailable(err error) *mqttproto.Error {
	if refusal, ok := errors.AsType[*mqttproto.Error](err); ok {
		return refusal
	}
	return &mqttproto.Error{Code: mqttproto.Unavailable, Reason: err.Error()}
}

func (c *conn) setReadDeadline(at host.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reason == nil {
		c.readDeadline = at
		c.SetDeadlines(c.readDeadline, c.writeDeadline)
	}
}

func (c *conn) setWriteDeadline(at host.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeDeadline = at
	c.SetDeadlines(c.readDeadline, c.writeDeadline)
}

// end makes the reading task close the connection. Only the first call's reason is kept.
func (c *conn) end(reason *mqttproto.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endLocked(reason)
}

// suspend ends the connection of a broker that cannot serve. Unlike end, it also interrupts the reading task, which may
// be waiting for another broker.
func (c *conn) suspend() {
	c.end(errSuspended)
	c.Cancel()
}

func (c *conn) endLocked(reason *mqttproto.Error) {
	if c.reason != nil {
		return
	}
	c.reason, c.readDeadline = reason, c.s.h.Now().Add(endGrace)
	c.SetDeadlines(c.readDeadline, c.writeDeadline)
	c.changed.Broadcast()
}

func (c *conn) ended() *mqttproto.Error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reason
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

// evict ends the connection because the same client has connected again, and waits until it has saved its session.
// After evictWait it aborts the connection instead.
func (c *conn) evict(sc *host.Scope) {
	c.end(errTakenOver)
	if c.await(sc, c.s.h.Now().Add(evictWait), func() bool { return c.closed }) != nil {
		c.in.chain.Break()
		c.Abort() // it may be waiting for a quota or a leader
	}
}

func (c *conn) tick(now host.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.serving:
	case c.hub.scope.Err() != nil:
		c.endLocked(errTopicsChanged)
	case c.loginUntil != 0 && now >= c.loginUntil:
		c.endLocked(errLoginExpired)
	default:
		c.feed.tick(now)
		c.feed.retained.tickCorrections()
		c.saver.saveProgress(now)
		if c.feed.system.update(c.hub, now) {
			c.out.wake()
		}
	}
}

func (c *conn) mayReserve(bytes int) bool {
	return bytes <= 0 || int(c.stateBytes.Load())+bytes <= freeStateBytes || c.state.Fits(int64(bytes))
}

// reserve takes memory for subscriptions or aliases until the connection ends. A negative number gives memory back.
func (c *conn) reserve(bytes int) {
	c.stateBytes.Add(int64(bytes))
	c.state.Add(int64(bytes))
}

// read serves packets until the connection ends, and returns why it does.
func (c *conn) read() error {
	readHeader, received := mqttproto.ReadHeader, &c.hub.stats.received
	if c.legacy {
		readHeader = mqttproto.ReadLegacyHeader
	}
	for {
		h, err := readHeader(c.transport.packets)
		if err != nil {
			return err
		}
		if !c.BeginRequest() {
			return errShuttingDown
		}
		c.CountRequest()
		received.packets.Add(1)
		received.bytes.Add(int64(h.Size()))
		if err := c.awaitRoom(); err != nil {
			return err
		}
		if h.Type == mqttproto.TypePublish {
			err = c.in.read(h)
		} else {
			err = c.readRequest(h)
		}
		if err != nil {
			return err
		}
		c.EndRequest()
	}
}

// awaitRoom pauses reading while too many of the client's earlier packets are unfinished, so that TCP slows the client
// down instead of the broker's memory filling up.
func (c *conn) awaitRoom() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if longtimer.MQTTStall.InjectExpiry(c.s.h) {
		return errStalled
	}
	var until host.Time
	for c.in.full() || c.steps.full() || c.out.full() {
		if c.reason != nil {
			return c.reason
		}
		if until == 0 {
			until = longtimer.MQTTStall.Deadline(c.s.h, stallTimeout)
		}
		if err := c.changed.Wait(c.Scope, until); err != nil {
			return errStalled
		}
	}
	return nil
}

// readBody reads the rest of a packet, and returns the request memory that it holds.
func (c *conn) readBody(h mqttproto.Header, limit int) (body []byte, charge int64, err error) {
	if h.Size() > limit {
		return nil, 0, mqttproto.Errorf(mqttproto.TooLarge, "the packet has %d bytes, and the limit is %d", h.Size(), limit)
	}
	memory, t := c.requests, &c.transport
	charge = memory.Charge(int64(inboundBytes + h.Length))
	if longtimer.MQTTBody.InjectExpiry(c.s.h) {
		return nil, 0, host.ErrTimeout
	}
	if h.Length > readBufferMax {
		hold := c.RequestHold(c.client, c.NewPeer(transfer.Patience))
		defer hold.Release()
		body, err = hold.Read(c.Scope, t.packets, transfer.Body{
			Size: h.Length, Credit: t.credit,
			SetDeadline: func() { t.limit = longtimer.MQTTBody.Deadline(c.s.h, bodyTimeout) },
		})
		t.limit = 0
		if err != nil {
			return nil, 0, err
		}
		t.credit = h.Length
		return body, charge, memory.Acquire(c.Scope, charge)
	}
	body, err = t.readBody(h.Length)
	if err != nil || h.Type != mqttproto.TypePublish { // acknowledgements and pings never wait for memory
		return body, 0, err
	}
	return body, charge, memory.Acquire(c.Scope, charge)
}

// readRequest reads and serves any packet but PUBLISH.
func (c *conn) readRequest(h mqttproto.Header) error {
	if h.Type == mqttproto.TypeSubscribe || h.Type == mqttproto.TypeUnsubscribe {
		// A throttled client waits before its packet takes memory that others need.
		c.client.ChargeRequest(min(h.Size(), requestBytesMax))
		if err := c.client.AwaitQuota(c.Scope, quota.Request); err != nil {
			return err
		}
	}
	body, charge, err := c.readBody(h, requestBytesMax)
	if err != nil {
		return err
	}
	if charge > 0 {
		defer c.requests.Release(charge)
	}
	switch h.Type {
	case mqttproto.TypePuback, mqttproto.TypePubrec, mqttproto.TypePubrel, mqttproto.TypePubcomp:
		return c.acknowledge(h.Type, body)
	case mqttproto.TypeSubscribe, mqttproto.TypeUnsubscribe:
		return c.changeSubscriptions(h.Type, body)
	case mqttproto.TypePingreq:
		return c.ping(body)
	case mqttproto.TypeDisconnect:
		return c.disconnect(body)
	}
	return mqttproto.Errorf(mqttproto.ProtocolError, "a connected client must not send a packet of type %d", h.Type)
}

func (c *conn) acknowledge(t mqttproto.Type, body []byte) error {
	ack, err := mqttproto.DecodeAck(c.encoder.Version, t, body)
	if err != nil {
		return err
	}
	if t == mqttproto.TypePubrel && c.steps.running.Load() { // a repeat of its PUBLISH may be waiting
		c.steps.add(step{release: ack.ID})
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if t == mqttproto.TypePubrel {
		c.in.release(ack.ID)
	} else {
		c.out.acknowledged(ack)
	}
	return nil
}

func (c *conn) ping(body []byte) error {
	if len(body) > 0 {
		return mqttproto.Errorf(mqttproto.Malformed, "PINGREQ has a body")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.responses = c.encoder.AppendPingresp(c.out.responses)
	c.out.wake()
	return nil
}

func (c *conn) disconnect(body []byte) error {
	d, err := mqttproto.DecodeDisconnect(c.encoder.Version, body)
	if err != nil {
		return err
	}
	if d.SetsExpiry {
		if !c.persistent && d.SessionExpiry != 0 {
			return mqttproto.Errorf(mqttproto.ProtocolError, "DISCONNECT cannot raise a session expiry interval of 0")
		}
		c.finalExpiry = min(d.SessionExpiry, sessionExpiryMax)
	}
	c.discardWill = d.Code == mqttproto.Success
	return errDisconnected
}

// close ends the connection and then its part in the session.
func (c *conn) close(cause error) {
	c.unwatch()
	accepted := c.accepted.Load()
	c.mu.Lock()
	c.serving = false
	c.changed.Broadcast()
	c.mu.Unlock()
	why := c.explain(cause, accepted)
	if accepted {
		c.hub.stats.clients.Add(-1)
		// Finish the packets that the client has sent before it left, unless the broker is ending the connection, for example
		// because the client's next one is waiting.
		_ = c.await(c.Scope, c.s.h.Now().Add(forward.Timeout), func() bool {
			return !c.steps.running.Load() || c.reason != nil
		})
		_ = c.await(c.Scope, c.s.h.Now().Add(closeTimeout), c.isSettled) // later outcomes go unacknowledged
	}
	if why == errTakenOver {
		c.in.chain.Break() // or an unsent message could overwrite what the next connection publishes
	}
	c.setWriteDeadline(c.s.h.Now().Add(closeTimeout))
	intact := c.out.stop()
	if why != nil && c.client != nil && c.client.Namespace != "" && why != errTakenOver {
		why = &mqttproto.Error{Code: why.Code, Reason: c.client.Namespace.Hide(why.Reason)}
	}
	var last []byte
	switch {
	case why != nil && accepted:
		last = c.encoder.AppendDisconnect(nil, why)
	case why != nil && c.encoder.Version != 0:
		last = c.encoder.AppendRefusal(nil, why)
	}
	if intact {
		c.transport.writeLast(last)
	}
	if intact && len(last) > 0 && why != errTakenOver {
		c.transport.discard(c.s.h.Now().Add(closeTimeout / 3))
	}
	c.Abort()
	// The will must follow the client's own messages, which the forwarder completes in bounded time. If the will is to be
	// discarded, do not wait for them: the client's next connection could take over first, which would publish it.
	_ = c.await(c.s.root(), 0, func() bool {
		return !c.steps.running.Load() && !c.saver.running && (c.discardWill || len(c.in.pending) == 0)
	})
	if !c.discardWill && c.willTopic != "" {
		c.discardWill = !mayPublishWill(c.client, c.willTopic)
	}
	c.leaveSession(accepted)
	_ = c.Close()
}

// leaveSession stores the final progress and gives up the session. It is the last step of a connection, and the
// client's next connection waits for it.
func (c *conn) leaveSession(accepted bool) {
	progress := c.feed.detach(accepted)
	// A provisional connection (see provisional.go) has nothing to save, so the next one need not wait for the write.
	if c.saver.stopRegistering != nil {
		c.markClosed()
		c.saver.stopRegistering()
	}
	c.saver.disconnect(progress)
	c.reserve(-int(c.stateBytes.Load()))
	c.s.remove(c)
	c.markClosed()
}

func (c *conn) markClosed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	c.changed.Broadcast()
}

func (c *conn) isSettled() bool {
	return len(c.in.pending) == 0 && !c.saver.running && !c.steps.running.Load()
}

// explain returns the reason to give the client for the end of its connection, or nil if the client has left. It also
// logs the reason, because MQTT 3.1.1 has no packet that could carry it.
func (c *conn) explain(cause error, accepted bool) *mqttproto.Error {
	why, _ := errors.AsType[*mqttproto.Error](cause)
	switch {
	case errors.Is(cause, errDisconnected):
		return nil
	case c.ended() != nil:
		why = c.ended()
	case why == nil && accepted && errors.Is(cause, host.ErrTimeout):
		why = errSilent
	}
	switch why {
	case nil, errShuttingDown, errSuspended:
	case errSilent, errTakenOver:
		c.s.h.Log().Debug("closing an MQTT connection", "client", c.Peer().Addr, "reason", why)
	default:
		c.Counters.Errors.Add(1)
		c.s.warn("closing an MQTT connection", "client", c.Peer().Addr, "client_id", fmt.Sprintf("%.100s", c.clientID),
			"reason", why)
	}
	return why
}
