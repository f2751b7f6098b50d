package kafka

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/transfer"
)

const (
	// connReadBytes is what one quiet connection keeps for reading: 10,000 of them are 2.5 MB.
	connReadBytes = 256
	// quietReads is after how many reads that the small buffer would have held the larger one goes back.
	quietReads = 16
	// readStallMax is how long a client may pause in the middle of a request before it is cut off: the
	// memory of a large one is taken from everybody.
	readStallMax = host.Time(10e9)
	// readMax is how long a request that has its memory may take to come, and a second more for each readRate bytes. No
	// client waits much longer for an answer.
	readMax  = host.Time(60e9)
	readRate = 1 << 20
	// readStallSlack is how much earlier than that it may be: the deadline is not moved by less.
	readStallSlack = host.Time(1e9)
)

// The first two bytes of a TLS connection.
const (
	tlsHandshakeRecord = 22
	tlsMajorVersion    = 3
)

// errIdle ends a connection without a warning.
var errIdle = errors.New("broker: connection is idle")

// requestSocket is the client's socket as the intake reads it. The bytes are counted for each request instead.
type requestSocket struct{ *frontend.Conn }

func (s requestSocket) Read(p []byte) (int, error) { return s.ReadUncounted(p) }

// intake is what a connection reads through: a small buffer of its own while it is quiet, a larger one lent
// by the broker while it sends more than fits, so that a small request costs one read or less.
type intake struct {
	h       host.Host
	nc      host.Conn
	arm     func(latest host.Time) // bounds the next read; called in the middle of a request
	disarm  func()                 // lifts the bound; called between two requests
	extend  func() bool            // reports whether to read on after a timeout between two requests
	from    *buffers
	buf     []byte // small, or the lent one
	lo, hi  int    // what was read and not yet taken
	quiet   int    // reads in a row that the small buffer would have held
	lent    *lent
	latest  host.Time // by when the frame must have come
	timeMax host.Time // that it has from each growth of its buffer
	restart func()    // sets latest
	small   [connReadBytes]byte
}

func (r *intake) init(
	h host.Host, nc host.Conn, from *buffers, arm func(host.Time), disarm func(), extend func() bool,
) {
	r.h, r.nc, r.from, r.arm, r.disarm, r.extend = h, nc, from, arm, disarm, extend
	r.buf = r.small[:]
	r.restart = func() { r.latest = r.h.Now() + r.timeMax }
}

// close gives the lent buffer back.
func (r *intake) close() { r.giveBack() }

// peek returns the next n bytes, at most as many as the buffer holds. They stay until the next call.
func (r *intake) peek(n int) ([]byte, error) {
	for r.hi-r.lo < n {
		if err := r.more(); err != nil {
			return nil, err
		}
	}
	return r.buf[r.lo : r.lo+n], nil
}

// await waits until n bytes have come, or as many of them as the buffer holds.
func (r *intake) await(n int) error {
	for r.hi-r.lo < min(n, len(r.buf)) {
		if err := r.more(); err != nil {
			return err
		}
	}
	return nil
}

// holds reports whether n bytes fit in the buffer.
func (r *intake) holds(n int) bool { return n <= len(r.buf) }

// skip takes n bytes that peek returned.
func (r *intake) skip(n int) { r.lo += n }

// frame reads what follows a size, into memory that hold admits as the bytes arrive, and within a time that a byte now
// and then does not lengthen.
func (r *intake) frame(sc *host.Scope, hold *transfer.Hold, body transfer.Body) ([]byte, error) {
	r.skip(4)
	r.quiet = 0
	r.timeMax = readMax + host.Time(body.Size)*1e9/readRate
	body.SetDeadline = r.restart
	body.Credit = max(body.Credit, r.hi-r.lo)
	return hold.Read(sc, r, body)
}

// Read implements io.Reader for frame: it takes from the buffer, and then from the wire.
func (r *intake) Read(p []byte) (int, error) {
	if r.lo < r.hi {
		n := copy(p, r.buf[r.lo:r.hi])
		r.lo += n
		return n, nil
	}
	r.arm(r.latest)
	return r.nc.Read(p)
}

// more reads once, behind what is there.
func (r *intake) more() error {
	if r.lo < r.hi {
		r.arm(math.MaxInt64) // it has no memory yet
	} else {
		r.disarm() // only now: while requests follow each other the bound stays where it is
		if r.quiet >= quietReads {
			r.giveBack() // it may be quiet from now on
		}
	}
	r.hi = copy(r.buf, r.buf[r.lo:r.hi])
	r.lo = 0
	room := r.buf[r.hi:]
	if host.Buggify(r.h, "broker.conn.short-read") {
		room = room[:1]
	}
	n, err := r.nc.Read(room)
	if n == 0 && r.hi == 0 && errors.Is(err, host.ErrTimeout) {
		if r.extend() {
			return nil
		}
		return errIdle
	}
	if n == 0 && err != nil {
		return err
	}
	r.hi += n
	if r.quiet++; n >= connReadBytes {
		r.quiet = 0
	}
	if r.hi == len(r.buf) && r.lent == nil {
		r.borrow()
	}
	return nil
}

// borrow moves to a larger buffer, unless all are lent.
func (r *intake) borrow() {
	if r.lent = r.from.lend(); r.lent != nil {
		r.hi = copy(r.lent[:], r.buf[r.lo:r.hi])
		r.lo, r.buf = 0, r.lent[:]
	}
}

// giveBack moves an empty intake to its own buffer.
func (r *intake) giveBack() {
	if r.lent != nil {
		r.from.giveBack(r.lent)
		r.lent, r.buf, r.lo, r.hi = nil, r.small[:], 0, 0
	}
}

// read takes requests off the wire until the connection or its scope ends.
func (c *conn) read() error {
	for {
		if c.in.lo == c.in.hi && host.Buggify(c.srv.h, "broker.conn.idle") {
			return nil // as if it had been idle for too long
		}
		head, err := c.in.peek(4 + requestBytesMin)
		if errors.Is(err, errIdle) {
			return nil
		}
		if err != nil {
			return err
		}
		size := int64(int32(binary.BigEndian.Uint32(head)))
		key := int16(binary.BigEndian.Uint16(head[4:]))
		if head[0] == tlsHandshakeRecord && head[1] == tlsMajorVersion {
			l := c.client.Listener
			return hangUp("TLS handshake on listener %s, which is %s", l.Name, l.Security.Protocol())
		}
		if c.identity == nil {
			if err := c.identify(); err != nil {
				return err
			}
		}
		if consumed, err := c.checkSession(key); err != nil {
			return err
		} else if consumed {
			continue
		}
		limit := c.requestLimit(key)
		if size < requestBytesMin || size > limit {
			return hangUp("request of %d bytes with key %d; the limit is %d: "+
				"is this a Kafka client?", size, key, limit)
		}
		// The request counts from here, so that no hint takes the connection for idle while it waits for memory or the WAL.
		if c.inFlight.Add(1) < 0 {
			return errHinted
		}
		// Memory is not held for what is only promised: it is taken when the request is in the buffer, or
		// has filled it.
		if err := c.in.await(4 + int(size)); err != nil {
			return halfRead(err, size)
		}
		if err := c.awaitRoom(key, size); err != nil {
			return err
		}
		c.srv.sup.InjectDelay(c.sc, "broker.conn.admission")
		if err := c.take(key, int(size)); err != nil {
			return err
		}
		c.inFlight.Add(-1) // enqueue has counted it again
		if c.srv.Router != nil && carriesRecords(key) {
			if err := c.checkRoute(c.srv.h.Now()); err != nil {
				return err
			}
		}
	}
}

// requestLimit is socket.request.max.bytes, as far as the request memory allows it to be raised.
func (c *conn) requestLimit(key int16) int64 {
	limit := c.srv.Topics.AppliedSettings().Values[clustersettings.RequestBytes]
	if key != 0 {
		return min(limit, requestBytesMax)
	}
	return min(limit, max(produceRequestBytesMax, c.srv.requestMemory.Size()/2))
}

// halfRead explains a connection that ended in the middle of a request of size bytes.
func halfRead(err error, size int64) error {
	switch {
	case errors.Is(err, host.ErrTimeout):
		return hangUp(
			"timed out reading a request of %d bytes: the client paused for 10 s, or exceeded one minute plus 1 s per MiB", size)
	case errors.Is(err, io.EOF):
		probe.Hit(probe.BrokerHalfRequest)
		return hangUp("the client disconnected in the middle of a request of %d bytes", size)
	}
	return err
}

// take reads one request and begins it. A Produce request is used up by then, so its bytes stay in the
// buffer they were read into; the others keep theirs.
func (c *conn) take(key int16, size int) error {
	if c.in.holds(4 + size) {
		p, err := c.in.peek(4 + size)
		if err != nil {
			return err
		}
		defer c.in.skip(4 + size)
		return c.admit(key, p[4:], key != 0)
	}
	if c.arriving == nil {
		c.arriving = c.client.RequestHold(c.identity, c.client.NewPeer(c.patience()))
	}
	defer c.arriving.Release()
	// A producer's requests are much alike, so all but its first are read without a copy.
	body := transfer.Body{Size: size, Credit: c.credit}
	if key == 0 {
		body.Buffers = &c.srv.buffers
	}
	frame, err := c.in.frame(c.sc, c.arriving, body)
	if err != nil {
		return halfRead(err, int64(size))
	}
	c.credit = max(size, c.credit-c.credit/8)
	if key == 0 {
		defer c.srv.buffers.put(frame)
	}
	return c.admit(key, frame, false)
}

// patience returns how long the client may stall while others wait for its memory.
func (c *conn) patience() time.Duration {
	if c.tunnel != nil { // its bytes come in bursts, through the object store
		return time.Duration(readStallMax)
	}
	return transfer.Patience
}

// admit begins a request that has arrived, once it has its request memory.
func (c *conn) admit(key int16, frame []byte, needsCopy bool) error {
	var call *call
	if key == 0 {
		call = c.srv.buffers.produceCall()
	} else {
		call = newCall()
	}
	call.conn, call.identity = c, c.identity
	c.client.Received(1, 4+len(frame))
	body, err := c.srv.decodeHeader(frame, call)
	elements := 0
	if err == nil && !call.done {
		elements, err = call.check(body)
	}
	if err != nil {
		return err
	}
	if err := call.acquireMemory(len(frame), elements); err != nil {
		return err
	}
	if call.bytes == int64(len(frame)) { // a larger request stays in the inbound budget until it is used up
		c.arriving.Release()
	}
	if needsCopy {
		body = slices.Clone(body)
	}
	call.received = c.srv.h.Now()
	if err := c.begin(call, body); err != nil {
		call.releaseMemory()
		return err
	}
	if call.awaitsAcknowledgement() {
		c.client.Flow.Published()
	}
	c.startEarly(call)
	c.enqueue(call)
	return nil
}

// begin decodes a request and starts it.
func (c *conn) begin(call *call, body []byte) (err error) {
	if !call.done {
		err = call.decodeChecked(body)
	}
	if err == nil && !call.done {
		err = c.hints.admit(call)
	}
	if err == nil && !call.done {
		c.client.SetRack(rackIn(call.req))
		err = c.meter.admit(c, call)
	}
	if err == nil && c.tunnel != nil {
		err = c.tunnel.Err() // it may have waited for memory or a quota
	}
	if err == nil && !call.done && call.identity.Namespace != "" {
		call.enterNamespace()
	}
	if err == nil && !call.done && call.api.begin != nil {
		err = call.api.begin(c.srv, c.sc, call)
	}
	return err
}
