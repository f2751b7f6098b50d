package mqtt

import (
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/mqtt/routing"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/window"
)

// roundStepsMax bounds for how long deliveries pause.
const roundStepsMax = 256

// sequencer executes the packets that have to wait for something, and those that must not overtake them. The reading
// task goes on meanwhile, so that it sees pings, acknowledgements and a DISCONNECT. c.mu guards it.
type sequencer struct {
	c       *conn
	running atomic.Bool // only the reading task sets it, and reads it without the lock
	steps   []step
	bytes   int64
	// failure ends all changes of subscriptions, because the feed may have some that the session lacks. Only the task
	// uses it.
	failure error
}

// step has one of the two packets.
type step struct {
	publish   *mqttproto.Publish
	subscribe *subscribeRequest
	bytes     int64 // for a PUBLISH, its request memory
}

func (q *sequencer) full() bool { return len(q.steps) >= pendingMax || q.bytes >= pendingBytesMax }

// add takes c.mu.
func (q *sequencer) add(s step) {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	q.steps = append(q.steps, s)
	q.bytes += s.bytes
	if !q.running.Swap(true) {
		q.c.s.spawn("broker.mqtt.sequence", q.run)
	}
}

func (q *sequencer) run(*host.Scope) {
	for steps := q.take(); len(steps) > 0; steps = q.take() {
		r := round{c: q.c, failure: q.failure}
		r.run(steps)
		q.failure = r.failure
	}
}

// take returns the oldest steps. If there are none, the task must end.
func (q *sequencer) take() (steps []step) {
	q.c.mu.Lock()
	defer q.c.mu.Unlock()
	for len(q.steps) > 0 && len(steps) < roundStepsMax {
		s := pop(&q.steps)
		q.bytes -= s.bytes
		steps = append(steps, s)
	}
	q.running.Store(len(steps) > 0)
	q.c.changed.Broadcast()
	return steps
}

// round is steps that had all arrived when it began, so they can share their queries and their write.
type round struct {
	c         *conn
	failure   error
	requests  []*subscribeRequest // that have taken effect
	ends      []int64
	published []string // the topics of the client's messages that may lie above ends
}

func (r *round) run(steps []step) {
	c := r.c
	sc, cancel := c.Scope.Child(c.s.h.Now().Add(forward.Timeout))
	defer cancel()
	var filters []string
	for _, s := range steps {
		if s.subscribe != nil && s.subscribe.kind == mqttproto.TypeSubscribe {
			filters = append(filters, s.subscribe.Filters...)
		}
	}
	withdraw, err := c.hub.announce(sc, filters)
	defer withdraw()
	r.fail(err)
	for _, s := range steps {
		if s.publish != nil { // also after a failure: the client may have left already
			r.published = append(r.published, s.publish.Topic)
			r.fail(c.in.acceptOrRelease(s.publish, s.bytes))
		} else if r.failure == nil {
			r.fail(r.change(sc, s.subscribe))
		}
	}
	if r.failure == nil {
		r.fail(r.finish(sc))
	}
}

func (r *round) fail(err error) {
	if err != nil && r.failure == nil {
		r.failure = err
		r.c.end(unavailable(err))
	}
}

// change makes packets take effect in order: a new subscription finds what the client has just retained, and does not
// get what it has published before.
func (r *round) change(sc *host.Scope, req *subscribeRequest) (err error) {
	c := r.c
	if r.ends == nil {
		r.published = c.in.pendingTopics()
	}
	if req.matchesAny(r.published) {
		r.ends, r.published = nil, nil
		err = c.await(sc, 0, func() bool { return len(c.in.pending) == 0 || !c.serving && !c.persistent })
	}
	if err == nil && r.ends == nil && req.kind == mqttproto.TypeSubscribe {
		r.ends, err = c.hub.ends.get(sc)
	}
	if err != nil {
		return err
	}
	r.requests = append(r.requests, req)
	if req.kind == mqttproto.TypeSubscribe {
		return req.subscribe(sc, r.ends)
	}
	req.unsubscribe()
	return nil
}

// finish looks at the retained messages only after the subscriptions have joined the tail. A publisher stores the
// retained copy first, so the subscriber gets each value one way or the other.
func (r *round) finish(sc *host.Scope) (err error) {
	c := r.c
	var retained routing.Result
	if slices.ContainsFunc(r.requests, func(req *subscribeRequest) bool { return len(req.scans) > 0 }) {
		window.Enter(c.s.h, window.MQTTSubscribed)
		retained, err = c.hub.retained.catchUp(sc)
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.feed.paused = false
	for _, req := range r.requests {
		req.acknowledge(retained.End)
	}
	return nil
}
