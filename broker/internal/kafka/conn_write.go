package kafka

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/internal/host"
)

const (
	// writeStallMax is how long a client may leave its answers unread before it is cut off.
	writeStallMax = host.Time(60e9)
	// writeStallSlack is how much earlier than that it may be: the deadline is not moved by less.
	writeStallSlack = host.Time(5e9)
	// joinedMax is up to which size an answer waits for the next ones that are ready.
	joinedMax = 1 << 10
	// joinedCallsMax bounds the calls of one write, including those with acks=0, which add no bytes to it.
	joinedCallsMax = 128
	// startedCommitBytesMax keeps one connection far below the records that a group coordinator lets wait for the WAL.
	startedCommitBytesMax = 1 << 20
)

// outlet gathers answers that are ready one after the other, so that they leave in one write.
type outlet struct {
	buf    *outBuffer // nil while nothing is gathered and nobody is in line
	joined []byte     // the gathered answers, in buf
	calls  []*call    // whose answers they are
	line   *call      // the first of those that were taken off the queue and are not answered
	vec    [][]byte   // of the write
	cutoff host.Time  // the connection's write deadline
	lost   bool       // the client hears nothing any more
}

// respond answers the calls in order until there are none, and ends the connection if there will be none. Answers
// that are ready when their turn comes leave together; nothing gathered is kept back while the next one waits.
func (c *conn) respond() {
	for {
		if c.out.line == nil && !c.refill() {
			return
		}
		call := c.out.next()
		if call.key != keyFetch {
			c.urgent.Add(-1)
		}
		if !call.ready() {
			c.heard(c.flush(nil))
		}
		if c.out.lost {
			call.releaseMemory()
		} else {
			c.heard(c.answer(call))
		}
	}
}

// refill takes the queued calls. If there are none it reports false, and the responder no longer has the connection.
func (c *conn) refill() bool {
	for {
		first, closed := c.answers.takeAll()
		if first != nil {
			c.out.line = first
			return true
		}
		c.heard(c.flush(nil))
		c.out.rest(c.srv)
		if closed {
			c.shut()
			return false
		}
		if c.letGo() {
			return false
		}
	}
}

// heard notes whether an answer left. If not the client hears nothing any more: the reader wakes and closes the queue.
func (c *conn) heard(ok bool) {
	if !ok && !c.out.lost {
		c.out.lost = true
		c.client.Abort()
	}
}

// letGo leaves the connection without a responder, and reports false if it needs one again already. Its reader
// says first what there is, and then looks for a responder; here it is the other way round, so one of the two sees it.
func (c *conn) letGo() bool {
	c.answered.Store(false)
	return c.answers.idle() || !c.claim()
}

// next takes the oldest call of the line.
func (o *outlet) next() *call {
	call := o.line
	o.line = call.next
	call.next = nil
	return call
}

// ready reports whether finish will not wait.
func (c *call) ready() bool {
	return c.done || c.produce != nil && (c.produce.acks == 0 || c.produce.done.Done())
}

// awaitsAcknowledgement reports whether the call is a Produce request that gets a response.
func (c *call) awaitsAcknowledgement() bool { return c.produce != nil && c.produce.acks != 0 }

// answer finishes one call and writes its reply, or keeps it for the next write; false means that the
// connection is lost.
func (c *conn) answer(call *call) bool {
	if key := kmsg.Key(call.key); key == kmsg.JoinGroup || key == kmsg.SyncGroup {
		c.client.Pipeline.JoiningSince.Store(int64(c.srv.h.Now()))
		defer c.client.Pipeline.JoiningSince.Store(0)
	}
	r, err := c.finishMetered(call)
	if call.chargeResponse(r.size()) {
		defer c.copied.Release()
	}
	if err != nil {
		if errors.Is(err, errHangUp) {
			c.srv.h.Log().Warn("client connection closed", "client", c.nc.Peer().Addr, "error", err)
		}
		c.flush(nil) // what was ready before is owed
		call.releaseMemory()
		return false
	}
	if r.release != nil {
		defer r.release()
	}
	c.out.calls = append(c.out.calls, call)
	if r.release != nil || !r.small() || call.hasRecords {
		return c.flush(r.bufs)
	}
	for _, p := range r.bufs {
		c.out.joined = append(c.out.gathered(c.srv), p...)
	}
	full := len(c.out.joined) > outBytes-joinedMax || len(c.out.calls) >= joinedCallsMax
	if full || host.Buggify(c.srv.h, "broker.conn.flush") {
		return c.flush(nil)
	}
	return true
}

// finish runs the call's handler, unless it has run already, and waits for its reply.
func (c *conn) finish(call *call) (reply, error) {
	if call.started != nil {
		r, err := call.started.Wait(nil, 0) // a handler ends with the connection's scope
		return r.await(), err
	}
	r, err := call.api.finish(c.srv, c.sc, call)
	if err != nil || r.pending == nil {
		return r, err
	}
	if err := c.startCommits(); err != nil {
		return reply{}, err
	}
	return r.await(), nil
}

// startCommits starts the OffsetCommit requests that are next in line, while the one before them waits for the WAL.
// They take effect in order and share that write. Otherwise a consumer that commits asynchronously would get one commit
// for each write, and its heartbeats would wait behind the backlog. Any other request waits for those before it, as in
// Kafka, because it may read what they change.
func (c *conn) startCommits() error {
	var bytes int64
	for next := c.out.line; next != nil && next.key == int16(kmsg.OffsetCommit) && !next.done; next = next.next {
		bytes += next.bytes
		if bytes > startedCommitBytesMax {
			break
		}
		r, err := next.api.finish(c.srv, c.sc, next)
		if err != nil {
			return err
		}
		next.started = &host.Future[reply]{}
		next.started.Init(c.srv.h)
		next.started.Complete(r, nil)
	}
	return nil
}

// small reports whether the reply is nothing, or one short buffer.
func (r *reply) small() bool {
	return len(r.bufs) == 0 || len(r.bufs) == 1 && len(r.bufs[0]) <= joinedMax
}

// gathered returns the answers that wait to be written, in a buffer.
func (o *outlet) gathered(s *Server) []byte {
	if o.buf == nil {
		o.buf = s.buffers.out()
		o.joined = o.buf[:0]
	}
	return o.joined
}

// room returns an empty slice of what is free behind the gathered answers: an answer that is encoded there
// is not copied.
func (o *outlet) room(s *Server) []byte {
	p := o.gathered(s)
	return p[len(p):]
}

// rest gives the buffer back: the connection may be quiet for long.
func (o *outlet) rest(s *Server) {
	if o.buf != nil {
		s.buffers.outBack(o.buf)
		o.buf, o.joined = nil, nil
	}
}

// flush writes what was gathered and bufs behind it, and reports whether the connection lives.
func (c *conn) flush(bufs [][]byte) bool {
	o := &c.out
	if len(o.calls) == 0 && len(bufs) == 0 {
		return true
	}
	acknowledged := 0
	for _, call := range o.calls {
		if call.awaitsAcknowledgement() {
			acknowledged++
		}
	}
	c.client.Flow.Acknowledged(acknowledged)
	ok := true
	now := c.srv.h.Now()
	if len(o.joined) > 0 || len(bufs) > 0 {
		c.client.Pipeline.WritingSince.Store(int64(now))
		ok = c.write(now, bufs)
		c.client.Pipeline.WritingSince.Store(0)
		now = c.srv.h.Now()
	}
	c.respondedAt.Store(int64(now)) // before inFlight, which extendIdle reads first
	c.inFlight.Add(-int32(len(o.calls)))
	for i, call := range o.calls {
		if ok {
			countResponse(c.srv.counters, call, now)
		}
		call.releaseMemory()
		c.srv.buffers.callBack(call)
		o.calls[i] = nil
	}
	o.calls, o.joined = o.calls[:0], o.joined[:0]
	return ok
}

func (c *conn) write(now host.Time, bufs [][]byte) bool {
	o := &c.out
	if o.cutoff < now+writeStallMax-writeStallSlack {
		o.cutoff = now + writeStallMax
		c.cutOff(o.cutoff)
	}
	var err error
	if len(bufs) == 0 {
		var n int
		n, err = c.nc.Write(o.joined)
		c.client.Sent(int64(n))
	} else {
		if len(o.joined) > 0 {
			o.vec = append(append(o.vec[:0], o.joined), bufs...)
			bufs = o.vec
		}
		var n int64
		if c.copied.Bytes() > 0 && c.tunnel == nil {
			n, err = c.receiver.Write(c.nc.Writev, bufs...)
		} else {
			n, err = c.writev(bufs)
		}
		c.client.Sent(n)
		clear(o.vec)
	}
	if errors.Is(err, host.ErrTimeout) {
		c.srv.h.Log().Warn("client connection closed", "client", c.nc.Peer().Addr,
			"reason", "the client did not read its responses for a minute")
	}
	return err == nil
}

func countResponse(c *stats.Counters, call *call, now host.Time) {
	if call.key >= 0 && int(call.key) < len(c.Requests) {
		c.Requests[call.key].Add(1)
		c.RequestNanos[call.key].Add(int64(now - call.received))
		c.RequestLatency[call.key].Observe(now.Sub(call.received))
	}
}
