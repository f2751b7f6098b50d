package kafka

import (
	"encoding/binary"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/quota"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// What request_percentage charges, in percent of one core-second. Handlers share their threads and mostly wait, so
// their CPU time is estimated: 50 µs for a request, and 1 ns for each byte of it and its response.
const (
	requestCost = 100 * 50e-6
	byteCost    = 100 * 1e-9
)

// quotas is the server's view of client quotas, and their usage on this broker.
type quotas struct {
	table atomic.Pointer[quota.Table]

	mu     host.Mutex // guards ledger, and serializes reloading table
	ledger quota.Ledger
}

// current returns the quotas as of the metadata that requests see. It takes no lock unless they may have changed.
func (q *quotas) current(s *Server) *quota.Table {
	version := s.Topics.EntitiesVersion()
	if t := q.table.Load(); t.Version >= version {
		return t
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.table.Load().Version < version {
		s.Member.Meta.Read(func(state *metadata.State) { q.table.Store(quota.Load(state.Entities())) })
	}
	return q.table.Load()
}

// throttle enforces quotas on one connection as in KIP-219: a request over quota is served, its response has the
// throttle time, and the connection is muted for that long.
type throttle struct {
	host.Conn
	c *conn

	// Reader task only.
	table    *quota.Table
	client   quota.Client
	limits   quota.Limits
	resolved host.Time

	mutedUntil [quota.Kinds]atomic.Int64 // host.Time
}

// newThrottle puts a throttle between c's socket and its read buffer.
func newThrottle(c *conn) *throttle {
	t := &throttle{Conn: c.in.nc, c: c}
	c.in.nc = t
	return t
}

// resolve updates the limits for a client. It takes the ledger's lock once per quota.LimitsValid.
func (t *throttle) resolve(now host.Time, client quota.Client) {
	q := &t.c.srv.quotas
	table := q.current(t.c.srv)
	if table == t.table && client == t.client && now.Sub(t.resolved) < quota.LimitsValid {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	limits := q.ledger.Limits(now, table, client)
	for k := range limits {
		if table != t.table && limits[k] != t.limits[k] {
			t.mutedUntil[k].Store(0) // the quota was changed or removed
		}
	}
	t.table, t.client, t.limits, t.resolved = table, client, limits, now
}

// admit charges a request that has been read.
func (t *throttle) admit(call *call) {
	now := t.c.srv.h.Now()
	_, user, _ := strings.Cut(call.principal(), ":")
	t.resolve(now, quota.Client{User: user, ID: call.clientID})
	call.meter.throttle, call.meter.limits = t, t.limits
	t.charge(call, quota.Request, now, requestCost+byteCost*float64(call.bytes))
	if call.key == int16(kmsg.Produce) {
		t.charge(call, quota.Produce, now, float64(call.bytes))
	}
}

func (t *throttle) charge(call *call, k quota.Kind, now host.Time, units float64) {
	b := call.meter.limits[k]
	if b == nil {
		return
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
// Waiting after the read lets the broker notice a client that disconnects. A request that has its memory is read past
// that buffer, without waiting.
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
	s := t.c.srv
	for {
		var until host.Time
		for k := range t.mutedUntil {
			until = max(until, host.Time(t.mutedUntil[k].Load()))
		}
		now := s.h.Now()
		if until <= now {
			return nil
		}
		switch err := s.sup.AwaitDraining(t.c.sc, min(until, now.Add(quota.LimitsValid))); {
		case err == nil:
			return host.ErrClosed
		case !errors.Is(err, host.ErrTimeout) || t.c.sc.Err() != nil:
			return err
		}
		t.resolve(s.h.Now(), t.client)
	}
}

// limitFetch bounds a fetch to one second of its quota. One that was pipelined behind a throttled fetch gets no
// records, because it would otherwise bypass the muting.
func (t *throttle) limitFetch(call *call) {
	b := call.meter.limits[quota.Fetch]
	if b == nil || call.done {
		return
	}
	maxBytes := int32(min(b.Rate(), fetchBytesMax))
	muted := host.Time(t.mutedUntil[quota.Fetch].Load()) > t.c.srv.h.Now()
	switch req := call.req.(type) {
	case *kmsg.ShareFetchRequest:
		if req.MaxBytes = min(req.MaxBytes, maxBytes); muted {
			req.MaxRecords = 0
		}
	case *kmsg.FetchRequest:
		if req.MaxBytes <= 0 || req.MaxBytes > maxBytes {
			req.MaxBytes = maxBytes
		}
		if muted {
			code := codeNone
			if req.Version >= fetchSession && req.SessionEpoch > openSessionEpoch {
				code = codeFetchSessionIDNotFound // the client starts over with a full fetch
			}
			call.refused, call.done = sessionError(call, code, 0), true
		}
	}
}

// respond charges a response and returns it with its throttle time.
func (t *throttle) respond(call *call, r reply) reply {
	now, size := t.c.srv.h.Now(), r.size()
	t.charge(call, quota.Request, now, byteCost*float64(size))
	fetch := call.key == keyFetch || call.key == int16(kmsg.ShareFetch)
	if fetch {
		t.charge(call, quota.Fetch, now, float64(size))
	}
	wait := call.meter.throttledUntil.Sub(now)
	if call.meter.throttledUntil == 0 || wait <= 0 {
		return r
	}
	countThrottle(t.c.srv.counters, call.meter.throttledBy, wait)
	if size == 0 { // acks=0
		return r
	}
	header, flexible := 8, call.req.IsFlexible() && call.key != keyAPIVersions
	if flexible {
		header++
	}
	millis := int32((wait + time.Millisecond - 1) / time.Millisecond)
	if fetch { // it is the first field, and the records must not be copied
		binary.BigEndian.PutUint32(r.bufs[0][header:], uint32(millis))
		return r
	}
	resp := call.req.ResponseKind()
	if field, ok := resp.(kmsg.SetThrottleResponse); ok && resp.ReadFrom(r.bufs[0][header:]) == nil {
		field.SetThrottle(millis)
		r.bufs = encodeAs(call.correlation, flexible, resp).bufs
	}
	return r
}

func countThrottle(c *stats.Counters, k quota.Kind, wait time.Duration) {
	throttled := [...]*stats.Throttled{
		quota.Fetch: &c.FetchThrottled, quota.Produce: &c.ProduceThrottled, quota.Request: &c.RequestThrottled,
	}[k]
	throttled.Requests.Add(1)
	throttled.Nanos.Add(int64(wait))
}
