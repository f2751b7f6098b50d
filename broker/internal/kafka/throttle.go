package kafka

import (
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/internal/host"
)

// How long the first request of a connection may wait for an overdrawn quota.
const (
	// holdMax is the request timeout of most clients. A Produce request states its own, and waits for half of that.
	holdMax = 30 * time.Second
	// holdUnackedMax is for acks=0, which has no timeout, and loses its records if it is refused.
	holdUnackedMax = 5 * time.Minute
)

const overQuotaText = "the client's quota is used up; nothing was appended; retry after the throttle time"

// throttle enforces quotas on one connection as in KIP-219: a request over quota is served, its response has the
// throttle time, and the connection is muted (the broker takes no further request from it) for that long. Muting does
// not restrain a client that opens another connection, so a connection's first request waits until the quota is no
// longer overdrawn, and a fetch gets no records while it is.
type throttle struct {
	host.Conn
	c *conn

	// Reader task only.
	table    *quota.Table
	client   quota.Client
	limits   quota.Limits
	resolved host.Time              // when limits was last looked up
	joined   quota.Limits           // the buckets that the connection has used before; see join
	refusing [quota.Kinds]host.Time // until then the requests behind a refused one are refused too

	mutedUntil [quota.Kinds]atomic.Int64 // host.Time
	fetchTurn  atomic.Int64              // host.Time after which one fetch may exceed the quota; 0 = none
}

// newThrottle puts a throttle between c's socket and its read buffer.
func newThrottle(c *conn) *throttle {
	t := &throttle{Conn: c.in.nc, c: c}
	c.in.nc = t
	return t
}

// resolve updates the limits for a client. The lookup takes a shared lock, so it is repeated only when the quotas or
// the client change, or after quota.LimitsValid.
func (t *throttle) resolve(now host.Time, client quota.Client) {
	q := &t.c.srv.access.Quotas
	table := q.Table()
	if table == t.table && client == t.client && now.Sub(t.resolved) < quota.LimitsValid {
		return
	}
	limits := q.Limits(now, table, client)
	for k := range limits {
		if table != t.table && limits[k] != t.limits[k] {
			t.mutedUntil[k].Store(0) // the quota was changed or removed
			t.refusing[k] = 0
		}
	}
	t.table, t.client, t.limits, t.resolved = table, client, limits, now
}

// admit charges a request that has been read, and holds it back until its turn. It refuses one that cannot wait.
func (t *throttle) admit(call *call) error {
	s := t.c.srv
	now := s.h.Now()
	user := call.identity.User()
	t.resolve(now, quota.Client{User: user, ID: quotaClientID(s, call), Namespace: call.identity.Namespace})
	call.meter.throttle, call.meter.limits = t, t.limits
	produce := call.key == int16(kmsg.Produce)
	var turns [quota.Kinds]host.Time
	turns[quota.Request] = t.join(quota.Request)
	if produce {
		turns[quota.Produce] = t.join(quota.Produce)
	}
	turn := slices.Max(turns[:])
	behindRefused := now < t.refusing[quota.Request] || produce && now < t.refusing[quota.Produce]
	// Refuse a request that follows a refused one. Also refuse one that would have to wait, if the wait is longer than its
	// client allows or waiting requests hold too much memory. On success TryAcquire takes memory, which is released after
	// the wait below.
	if behindRefused || turn > now && (turn.Sub(now) > patience(call) || !s.quotaWaits.TryAcquire(call.bytes)) {
		call.meter.refused = true
		for k := range turns {
			t.refusing[k] = max(t.refusing[k], turns[k])
		}
	}
	t.charge(call, quota.Request, now, access.RequestCost+access.ByteCost*float64(call.bytes))
	if produce {
		t.charge(call, quota.Produce, now, float64(call.bytes+call.meter.gapBytes))
	}
	switch {
	case !call.meter.refused && turn > now:
		defer s.quotaWaits.Release(call.bytes)
		return t.hold(call, turns)
	// A refused Produce or Fetch goes on to its handler, which responds without appending or returning records.
	case !call.meter.refused || produce || call.key == keyFetch:
		return nil
	case call.key == keyAPIVersions: // it costs little, and tells a new client how long to wait
		return nil
	}
	return hangUp("user %.100q with client id %.100q has used up its quota for the next %v",
		user, call.clientID, t.refusing[quota.Request].Sub(now).Round(time.Second))
}

// join returns, the first time that the connection uses a quota's bucket, when the bucket's earlier usage is paid off.
// Later it returns 0: a connection that already shares the quota is muted instead, which does not count towards request
// timeouts.
func (t *throttle) join(k quota.Kind) host.Time {
	b := t.limits[k]
	if b == nil || b == t.joined[k] {
		return 0
	}
	t.joined[k] = b
	return b.PaidAt()
}

// patience returns how long a request may be held back.
func patience(call *call) time.Duration {
	req, ok := call.req.(*kmsg.ProduceRequest)
	switch {
	case !ok:
		return holdMax
	case req.Acks == 0:
		return holdUnackedMax
	}
	return min(time.Duration(req.TimeoutMillis)*time.Millisecond, produceTimeoutMax) / 2
}

// hold waits for the request's turn at each quota, unless that quota changes.
func (t *throttle) hold(call *call, turns [quota.Kinds]host.Time) error {
	for k, turn := range turns {
		for t.c.srv.h.Now() < turn && t.limits[k] == call.meter.limits[k] {
			if err := t.pause(turn); err != nil {
				return err
			}
		}
	}
	return nil
}

// charge adds usage to a quota, unless the request is refused, and throttles the connection while that is overdrawn.
func (t *throttle) charge(call *call, k quota.Kind, now host.Time, units float64) {
	b := call.meter.limits[k]
	if b == nil {
		return
	}
	if call.meter.refused {
		units = 0
	}
	until := b.Charge(now, units)
	if until <= now {
		return
	}
	for muted := &t.mutedUntil[k]; ; {
		if old := muted.Load(); old >= int64(until) || muted.CompareAndSwap(old, int64(until)) {
			break
		}
	}
	if until > call.meter.throttledUntil {
		call.meter.throttledUntil, call.meter.throttledBy = until, k
	}
}

// Read implements host.Conn. It holds back what it reads into the connection's buffer while the connection is muted.
// Waiting after the read lets the broker notice a client that disconnects. The rest of a request that already has its
// memory is read into another buffer, and is not held back.
func (t *throttle) Read(p []byte) (int, error) {
	n, err := t.Conn.Read(p)
	if in := &t.c.in; n > 0 && in.hi < len(in.buf) && &p[0] == &in.buf[in.hi] {
		if err := t.awaitUnmuted(); err != nil {
			return 0, err
		}
	}
	return n, err
}

func (t *throttle) awaitUnmuted() error {
	for {
		var until host.Time
		for k := range t.mutedUntil {
			until = max(until, host.Time(t.mutedUntil[k].Load()))
		}
		now := t.c.srv.h.Now()
		if until <= now {
			return nil
		}
		if err := t.pause(until); err != nil {
			return err
		}
	}
}

// pause waits until a time, but no longer than the limits are valid, and then updates them.
func (t *throttle) pause(until host.Time) error {
	s := t.c.srv
	if err := s.access.Quotas.Pause(t.c.sc, until); err != nil {
		return err
	}
	t.resolve(s.h.Now(), t.client)
	return nil
}

// limitFetch bounds a fetch to one second of its quota. A share fetch over its quota only acknowledges.
func limitFetch(call *call) {
	b := call.meter.limits[quota.Fetch]
	if b == nil || call.done {
		return
	}
	maxBytes := int32(min(b.Rate(), fetchBytesMax))
	switch req := call.req.(type) {
	case *kmsg.ShareFetchRequest:
		req.MaxBytes = min(req.MaxBytes, maxBytes)
		takeFetchTurn(call)
		if overFetchQuota(call) {
			req.MaxRecords = 0
		}
	case *kmsg.FetchRequest:
		takeFetchTurn(call)
		if req.MaxBytes <= 0 || req.MaxBytes > maxBytes {
			req.MaxBytes = maxBytes
		}
	}
}

// takeFetchTurn exempts one fetch of a connection that has waited out a refusal. Otherwise a consumer with a backlog
// and a shorter round trip would overdraw their shared quota first every time.
func takeFetchTurn(call *call) {
	t := call.meter.throttle
	turn := t.fetchTurn.Load()
	if turn != 0 && !call.meter.refused && int64(t.c.srv.h.Now()) >= max(turn, t.mutedUntil[quota.Fetch].Load()) {
		call.meter.hasTurn = t.fetchTurn.CompareAndSwap(turn, 0)
	}
}

// overFetchQuota refuses a fetch while its quota is overdrawn by any connection, and reports whether it is refused.
func overFetchQuota(call *call) bool {
	if b := call.meter.limits[quota.Fetch]; b != nil && !call.meter.hasTurn && b.PaidAt() > call.conn.srv.h.Now() {
		call.meter.throttle.fetchTurn.CompareAndSwap(0, int64(b.PaidAt()))
		call.meter.refused = true
	}
	return call.meter.refused
}

// throttledFetch returns Kafka's response to a fetch over its quota: no topics, and no new session. An incremental
// fetch keeps its session, which remembers nothing of this response.
func throttledFetch(call *call, use sessionUse) reply {
	if use.session == nil {
		return sessionError(call, codeNone, 0)
	}
	if call.req.(*kmsg.FetchRequest).SessionEpoch != openSessionEpoch {
		return sessionError(call, codeNone, use.session.slot.id)
	}
	call.conn.srv.fetchSessions.close(use.session.slot.id)
	return sessionError(call, codeNone, 0)
}

// respond charges a response and returns it with its throttle time.
func (t *throttle) respond(call *call, r reply) reply {
	now, size := t.c.srv.h.Now(), r.size()
	t.charge(call, quota.Request, now, access.ByteCost*float64(size))
	fetch := call.key == keyFetch || call.key == int16(kmsg.ShareFetch)
	if fetch {
		t.charge(call, quota.Fetch, now, float64(size))
	}
	wait := call.meter.throttledUntil.Sub(now)
	if call.meter.throttledUntil == 0 || wait <= 0 {
		return r
	}
	t.c.srv.access.Quotas.CountThrottle(call.meter.throttledBy, wait)
	if size == 0 { // acks=0
		return r
	}
	// The header is the length and the correlation id, and in flexible versions one byte for an empty tag section.
	header, flexible := 8, call.req.IsFlexible() && call.key != keyAPIVersions
	if flexible {
		header++
	}
	millis := int32((wait + time.Millisecond - 1) / time.Millisecond)
	switch {
	case fetch: // the throttle time is the first field, and encoding again would copy the records
		binary.BigEndian.PutUint32(r.bufs[0][header:], uint32(millis))
	case r.throttleAt > 0:
		binary.BigEndian.PutUint32(r.bufs[0][r.throttleAt:], uint32(millis))
	default:
		// The throttle time depends on the encoded size, and only kmsg knows where each API and version has the field.
		if resp, ok := r.message.(kmsg.SetThrottleResponse); ok {
			resp.SetThrottle(millis)
			r.bufs = encodeAs(call.correlation, flexible, r.message).bufs
		}
	}
	return r
}
