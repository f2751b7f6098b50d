package routing

import (
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
)

// Query is a read, as for forward.Reader.
type Query struct {
	From     forward.Partition
	Offset   int64
	MaxBytes int
	Wait     time.Duration // for a record that is selected
}

// Reader asks the leaders of partitions for the records that may match some keys. It belongs to one task.
type Reader struct {
	router *Router

	// interest is the Interest that the Reader tails, and known is how many of its keys the leader has, so that Tail
	// sends only the rest.
	interest [16]byte
	known    int
}

// NewReader returns a Reader, which needs no closing.
func (r *Router) NewReader() *Reader { return &Reader{router: r} }

// Read returns records that may match any of the keys.
func (r *Reader) Read(sc *host.Scope, q Query, keys ...Key) (Result, error) {
	return r.read(sc, q, &request{keys: keys})
}

// Tail returns records that may match a registration. A Reader tails only one partition.
func (r *Reader) Tail(sc *host.Scope, q Query, of Registration) (Result, error) {
	if r.interest != of.id {
		r.interest, r.known = of.id, 0
	}
	got, err := r.read(sc, q, &request{interest: of.id, capacity: of.capacity, skipped: r.known, keys: of.keys[r.known:]})
	if err == nil {
		r.known = min(got.known, len(of.keys))
	}
	return got, err
}

func (r *Reader) read(sc *host.Scope, q Query, req *request) (Result, error) {
	req.from, req.offset, req.maxBytes, req.wait = q.From, q.Offset, q.MaxBytes, q.Wait
	return r.router.call(sc, req)
}

// Bounds is forward.Forwarder.Offsets with the leader epochs.
func (r *Router) Bounds(sc *host.Scope, of forward.Partition) (Result, error) {
	return r.call(sc, &request{from: of})
}

func (r *Router) call(sc *host.Scope, req *request) (Result, error) {
	// This broker's own partitions need no encoding. If that fails, the forwarder finds the leader or the error.
	if got, err := r.serve(sc, req, r.h.Now()); err == nil || sc.Err() != nil {
		return got, err
	}
	response, err := r.deps.Forwarder.Call(sc, forward.Request{
		Site: callsite.MQTTSelect,
		To:   req.from, Endpoint: r.endpoint, Body: encode(req.code), Idempotent: true, Wait: req.wait,
	})
	var got Result
	if err == nil {
		err = decode(response, got.code)
	}
	return got, err
}
