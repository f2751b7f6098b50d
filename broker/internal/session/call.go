package session

import (
	"fmt"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

// Call sends a request to the endpoint e of a broker, such as a partition's replica.Assignment.Leader. If that is this
// broker, it runs e's handler in the calling task. Errors are those of rpc.Pool.Call or of the handler; a broker that
// is not live, or -1, is rpc.ErrUnreachable. The handler must check that its broker still leads the partition.
func (m *Member) Call(sc *host.Scope, until host.Time, broker int32, e rpc.Endpoint, request []byte) ([]byte, error) {
	if broker == m.NodeID {
		sc, cancel := sc.Child(until)
		defer cancel()
		return e.Handler(sc, &rpc.Peer{Identity: rpc.Identity{Node: broker}}, request)
	}
	address := ""
	m.Meta.Read(func(s *metadata.State) {
		if b, known := s.Broker(broker); known && b.Live {
			address = b.Address
		}
	})
	if address == "" || !m.Failover() {
		return nil, fmt.Errorf("%w: broker %d is not live", rpc.ErrUnreachable, broker)
	}
	return m.Pool().Call(sc, address, e.Method, request, until.Sub(m.h.Now()))
}
