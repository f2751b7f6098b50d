package storehttp

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// deadAfter is how long a pool must have been silent to count as dead when a new connection works. It is below the
// shortest hedge delay.
const deadAfter = 150 * time.Millisecond

// Pool sends requests through a transport's connections, but gives each hedge (a duplicate of a slow request) a new
// connection of its own. If a hedge gets a response while the pooled connections are silent, they are all replaced: a
// NAT or load balancer drops them together, and HTTP/2 would keep using its dead one. It is safe for concurrent use.
type Pool struct {
	transport atomic.Pointer[http.Transport]
	created   time.Time
	heard     atomic.Int64 // when a pooled connection last had a response, as a time.Duration since created
}

// NewPool returns a pool that starts with transport.
func NewPool(transport *http.Transport) *Pool {
	p := &Pool{created: time.Now()}
	p.transport.Store(transport)
	return p
}

type hedgeKey struct{}

// Context returns the context for the requests of a call, which tells a Pool whether they are hedges.
func Context(sc *host.Scope) context.Context {
	if objectstore.IsHedge(sc) {
		return context.WithValue(sc, hedgeKey{}, true)
	}
	return sc
}

// RoundTrip implements http.RoundTripper.
func (p *Pool) RoundTrip(req *http.Request) (*http.Response, error) {
	pooled := p.transport.Load()
	if req.Context().Value(hedgeKey{}) == nil {
		resp, err := pooled.RoundTrip(req)
		if err == nil {
			p.heard.Store(int64(time.Since(p.created)))
		}
		return resp, err
	}
	single := pooled.Clone()
	single.DisableKeepAlives = true
	resp, err := single.RoundTrip(req)
	silence := time.Since(p.created) - time.Duration(p.heard.Load())
	if err == nil && silence > deadAfter && p.transport.CompareAndSwap(pooled, pooled.Clone()) {
		pooled.CloseIdleConnections() // requests in flight go on
	}
	return resp, err
}

// CloseIdleConnections closes the connections that carry no request.
func (p *Pool) CloseIdleConnections() { p.transport.Load().CloseIdleConnections() }
