package kafka

import (
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/tracing"
)

// Telemetry configures request tracing.
type Telemetry struct {
	Traces *tracing.Recorder // nil for no tracing
}

// connMeter is a connection's state for quotas and tracing.
type connMeter struct {
	throttle *throttle       // reader task only; nil until the cluster has quotas
	sampler  tracing.Sampler // responder only
}

// callMeter is what is measured of one request.
type callMeter struct {
	fetch *fetchCall // set once a Fetch reads
	// gapBytes is what the gaps of an import add to the log. That can be a thousand times the size of the request.
	gapBytes int64

	throttle       *throttle // nil if the cluster has no quotas
	limits         quota.Limits
	throttledUntil host.Time // when the latest of its overdrawn quotas is paid off; 0 if none is overdrawn
	throttledBy    quota.Kind
	refused        bool // over its quota: it is not charged, and no records are appended or returned
	hasTurn        bool // a fetch that is served even if its quota is overdrawn
}

// admit runs in the reader task, between decoding a request and beginning it.
func (m *connMeter) admit(c *conn, call *call) error {
	if m.throttle == nil {
		if c.srv.access.Quotas.Table().Empty() {
			return nil
		}
		m.throttle = newThrottle(c)
	}
	return m.throttle.admit(call)
}

// finishMetered finishes a call in the responder task, applies its quotas and measures it.
func (c *conn) finishMetered(call *call) (reply, error) {
	t := call.meter.throttle
	if t != nil {
		limitFetch(call)
	}
	r := call.refused
	if !call.done {
		var err error
		r, err = c.finish(call)
		countPartitionErrors(c.srv.counters, call, err != nil)
		if traces := c.srv.cfg.Telemetry.Traces; traces != nil {
			c.trace(traces, call, r, err)
		}
		if err != nil {
			return reply{}, err
		}
	}
	if t != nil {
		r = t.respond(call, r)
	}
	r.message = nil // only the bytes are charged while the reply waits for a slow client
	return r, nil
}
