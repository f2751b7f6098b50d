package mqtt

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/window"
)

const (
	// roundStepsMax bounds the steps of a round, and so how long deliveries pause for it.
	roundStepsMax = 256
	// queuedStepsMax and queuedBytesMax bound the packets behind one that waits. Reading pauses there. A PUBLISH leaves
	// the sequencer before its write begins, so they do not limit the rate of publishing.
	queuedStepsMax, queuedBytesMax = 4096, 4 << 20
	// sharesAtOnce bounds the queue groups that one connection creates at a time, each in a task.
	sharesAtOnce = 64
)

// sequencer executes the packets that have to wait for something, such as a SUBSCRIBE that needs the end offsets, in a
// task of its own. While it runs, the reading task also hands it every PUBLISH, PUBREL and UNSUBSCRIBE, so that those
// take effect in the order in which the client sent them.
//
// The reading task goes on meanwhile, so that it still sees pings, acknowledgements and a DISCONNECT. Otherwise a slow
// leader would make the client's keep-alive fail. c.mu guards the sequencer.
type sequencer struct {
	c       *conn
	running atomic.Bool // only the reading task sets it, and reads it without the lock
	steps   []step
	bytes   int64
	// failure ends all changes of subscriptions, because the feed may have some that the session lacks. Only the task
	// uses it.
	failure error
}

// step is one packet that waits in the sequencer: a PUBLISH, a SUBSCRIBE or UNSUBSCRIBE, or a PUBREL.
type step struct {
	publish   *mqttproto.Publish
	subscribe *subscribeRequest
	release   uint16 // the identifier of a PUBREL
	bytes     int64  // for a PUBLISH, its request memory
}

func (q *sequencer) full() bool { return len(q.steps) >= queuedStepsMax || q.bytes >= queuedBytesMax }

// add queues a step, and starts the task if it is not running. It takes c.mu.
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
		for len(steps) > 0 {
			r := round{c: q.c, failure: q.failure}
			steps = r.run(steps)
			q.failure = r.failure
		}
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

// round is a run of steps that had all arrived when it began, so that they can share one query for the end offsets and
// one write of the session. Only the sequencer's task uses it.
type round struct {
	c         *conn
	failure   error
	requests  []*subscribeRequest               // those that have taken effect, and await their response
	ends      []int64                           // where new subscriptions begin; nil until they are needed
	published []string                          // the topics of the client's messages that may lie above ends
	scanned   mqttproto.Tree[*subscribeRequest] // the filters whose retained messages are due
}

// run executes steps until one needs a new round, and returns the remaining ones.
func (r *round) run(steps []step) (rest []step) {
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
	for rest = steps; len(rest) > 0 && !r.endsBefore(rest[0]); rest = rest[1:] {
		switch s := rest[0]; {
		case s.publish != nil: // also after a failure: the client may have left already
			r.published = append(r.published, s.publish.Topic)
			r.fail(c.in.acceptOrRelease(s.publish, s.bytes))
		case s.subscribe == nil:
			r.release(s.release)
		case r.failure == nil:
			r.fail(r.change(sc, s.subscribe, rest[1:]))
		}
	}
	if r.failure == nil {
		r.fail(r.finish(sc))
	}
	return rest
}

// endsBefore reports whether the round must end before a step. It must before a retained PUBLISH that a new
// subscription of this round would find, although the client sent it later. It also ends before a request that waits
// for writes, so that deliveries go on meanwhile.
func (r *round) endsBefore(s step) bool {
	switch {
	case len(r.requests) == 0:
		return false
	case s.publish != nil:
		return s.publish.Retain && len(r.scanned.AppendMatches(nil, s.publish.Topic)) > 0
	}
	return s.subscribe != nil && (s.subscribe.needsShares() || s.subscribe.matchesAny(r.published))
}

func (r *round) release(id uint16) {
	r.c.mu.Lock()
	defer r.c.mu.Unlock()
	r.c.in.release(id)
}

func (r *round) fail(err error) {
	if err != nil && r.failure == nil {
		r.failure = err
		r.c.end(unavailable(err))
	}
}

// change applies a SUBSCRIBE or UNSUBSCRIBE. It first waits for the client's earlier messages that match it. A new
// subscription then finds what the client has just retained, and does not get what the client published before.
func (r *round) change(sc *host.Scope, req *subscribeRequest, later []step) (err error) {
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
	if req.kind != mqttproto.TypeSubscribe {
		req.unsubscribe()
		return nil
	}
	if err := r.createShares(sc, req, later); err != nil {
		return err
	}
	req.subscribe(r.ends)
	for _, filter := range req.scans {
		r.scanned.Add(filter, req)
	}
	return nil
}

// createShares makes the queue groups of a request exist, and with the same writes those of the SUBSCRIBEs that
// directly follow.
func (r *round) createShares(sc *host.Scope, first *subscribeRequest, later []step) error {
	if !first.needsShares() {
		return nil
	}
	wanted := first.takeShares()
	for _, s := range later {
		if s.subscribe == nil || s.subscribe.kind != mqttproto.TypeSubscribe || s.subscribe.matchesAny(r.published) {
			break
		}
		wanted = append(wanted, s.subscribe.takeShares()...)
	}
	err := fanout.Each(sc, r.c.s.h, len(wanted), sharesAtOnce, func(sc *host.Scope, i int) error {
		return wanted[i].create(sc)
	})
	for _, w := range wanted {
		if w.refusal != nil {
			w.request.refuse(w.index, w.refusal)
		}
	}
	return cmp.Or(err, sc.Err())
}

// finish brings the retained store up to date, and queues the responses. It looks at the retained messages only after
// the subscriptions have joined the tail. A publisher stores the retained copy first, so the subscriber gets each value
// one way or the other.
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
