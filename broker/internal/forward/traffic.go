package forward

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// traffic counts bytes for the broker's load report.
type traffic struct{ sent, read atomic.Uint64 }

// Traffic returns the bytes of the requests and responses that this broker has sent to others, and the record bytes
// that it has read from its partitions for the Readers of any broker.
func (f *Forwarder) Traffic() (sent, read uint64) {
	return f.traffic.sent.Load(), f.traffic.read.Load()
}

// countResponses returns an endpoint for other brokers. Calls within this one use no network, and do not count.
func (t *traffic) countResponses(e rpc.Endpoint) rpc.Endpoint {
	handler := e.Handler
	e.Handler = func(sc *host.Scope, peer *rpc.Peer, request []byte) ([]byte, error) {
		response, err := handler(sc, peer, request)
		t.sent.Add(uint64(len(response)))
		return response, err
	}
	return e
}
