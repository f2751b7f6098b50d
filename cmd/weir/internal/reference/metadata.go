package reference

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// This file is how a client with a router of its own gets metadata. It follows Java's client, which cannot know which
// brokers are up, and which asks on a connection that also carries its records. Failover hints depend on that.

const (
	metadataVersion     = 13 // the first that can have rebootstrapRequired
	rebootstrapRequired = 129
	// slotPoll is how often a client looks for a connection with room for another request, while none has any.
	slotPoll = 5 * time.Millisecond
)

var errDisconnected = errors.New("the connection has ended")

// question is a Metadata request that the router has left to the task of a route.
type question struct {
	answered host.Parker
	response *kmsg.MetadataResponse
	err      error
}

func (q *question) answer(response *kmsg.MetadataResponse, err error) {
	q.response, q.err = response, err
	q.answered.Unpark()
}

func metadataRequest() *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Version: metadataVersion, Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}
}

func fetchMetadata(sc *host.Scope, c *conn) (*kmsg.MetadataResponse, error) {
	resp := &kmsg.MetadataResponse{}
	return resp, c.call(sc, metadataRequest(), resp)
}

// ask requests metadata on the least loaded connection, which may lead to a silent broker. Without any, it uses the
// connection to a bootstrap address.
func (r *router) ask(sc *host.Scope, bootstrap *conn) (*kmsg.MetadataResponse, error) {
	rt := r.leastLoaded()
	for rt != nil && rt.requests >= inFlightMax {
		if err := r.h.Sleep(sc, slotPoll); err != nil {
			return nil, err
		}
		rt = r.leastLoaded()
	}
	if rt == nil {
		return fetchMetadata(sc, bootstrap)
	}
	q := &question{answered: r.h.Parker()}
	rt.question = q
	rt.wake[0].Unpark()
	if err := q.answered.Park(sc, 0); err != nil {
		return nil, err
	}
	return q.response, q.err
}

// leastLoaded returns the connected route with the fewest requests in flight, or nil. Equal ones take turns.
func (r *router) leastLoaded() (least *route) {
	if !r.isApplication() {
		return nil
	}
	r.turn++
	for i := range r.routes {
		rt := r.routes[(r.turn+i)%len(r.routes)]
		if rt.open != nil && (least == nil || rt.requests < least.requests) {
			least = rt
		}
	}
	return least
}

// forget closes the connections to all known brokers, which abandons their requests, and drops the metadata.
func (r *router) forget(sc *host.Scope) {
	for _, rt := range r.routes {
		if rt.open != nil {
			_ = rt.open.Close() // it may be broken already
		}
	}
	r.update(sc, &kmsg.MetadataResponse{})
}

// takeQuestion returns the question that waits for this route, or nil. The caller must answer it.
func (rt *route) takeQuestion() *question {
	q := rt.question
	rt.question = nil
	return q
}

// setConnection notes the route's connection, which is nil after it has ended.
func (rt *route) setConnection(open host.Conn) {
	rt.open = open
	if open == nil && rt.question != nil {
		rt.takeQuestion().answer(nil, errDisconnected)
	}
}
