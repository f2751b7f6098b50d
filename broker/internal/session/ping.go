package session

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const pingRetry = 20 * time.Millisecond

// Ping returns nil if a broker is live and responds before until, even if it is not ready to take partitions.
func (m *Member) Ping(sc *host.Scope, until host.Time, broker int32) error {
	var b metadata.Broker
	m.Meta.Read(func(s *metadata.State) { b, _ = s.Broker(broker) })
	if !b.Live {
		return rpc.ErrUnreachable
	}
	if broker == m.NodeID {
		return nil
	}
	for {
		_, err := m.call(sc, until, broker, rpc.Endpoint{Method: peer.MethodReady}, nil)
		if _, refused := errors.AsType[*rpc.Status](err); err == nil || refused {
			return nil
		}
		// One reset connection must not make the broker seem gone.
		if m.h.Now().Add(pingRetry) >= until || m.h.Sleep(sc, pingRetry) != nil {
			return err
		}
	}
}
