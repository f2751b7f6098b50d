package node

import (
	"sync/atomic"

	"github.com/weirmq/weir/controller/gossip"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/zone"
)

// peerTraffic counts both directions of the connections that the node dials, by the peer's zone. The sum over all
// nodes therefore has each byte once, and a relayed byte once for each hop.
type peerTraffic struct {
	racks atomic.Pointer[map[string]string] // by cluster address; nil until refresh
	bytes zone.Split[atomic.Int64]
}

// refresh learns the racks of the other nodes. Only gossip has those of controller-only nodes.
func (t *peerTraffic) refresh(n *Node) {
	if n.cfg.Rack == "" {
		return
	}
	racks := map[string]string{}
	seen, _ := n.Gossip()
	for _, m := range seen.Members {
		if m.State != gossip.Gone {
			racks[m.Cluster] = m.Rack
		}
	}
	n.Metadata().Read(func(s *metadata.State) {
		for _, b := range s.Brokers() {
			if b.Live {
				racks[b.Address] = b.Rack
			}
		}
	})
	t.racks.Store(&racks)
}

func (t *peerTraffic) read() zone.Split[int64] {
	return zone.Split[int64]{Same: t.bytes.Same.Load(), Other: t.bytes.Other.Load(), Unknown: t.bytes.Unknown.Load()}
}

// meteredNetwork is the cluster network of a node in a rack.
type meteredNetwork struct {
	host.Network
	rack    string
	traffic *peerTraffic
}

// Dial implements host.Network.
func (m *meteredNetwork) Dial(sc *host.Scope, addr string) (host.Conn, error) {
	conn, err := m.Network.Dial(sc, addr)
	if err != nil {
		return nil, err
	}
	return &meteredConn{Conn: conn, network: m, addr: addr}, nil
}

// Onward implements rpc.MixedNetwork.
func (m *meteredNetwork) Onward(from host.Peer) host.Network {
	onward := *m
	if mixed, ok := m.Network.(rpc.MixedNetwork); ok {
		onward.Network = mixed.Onward(from)
	}
	return &onward
}

var _ rpc.MixedNetwork = (*meteredNetwork)(nil)

type meteredConn struct {
	host.Conn
	network *meteredNetwork
	addr    string
}

// count looks the peer up each time, because a connection may be older than the peer's registration.
func (c *meteredConn) count(bytes int64) {
	traffic, peer := c.network.traffic, ""
	if racks := traffic.racks.Load(); racks != nil {
		peer = (*racks)[c.addr]
	}
	traffic.bytes.Between(c.network.rack, peer).Add(bytes)
}

func (c *meteredConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.count(int64(n))
	return n, err
}

func (c *meteredConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.count(int64(n))
	return n, err
}

func (c *meteredConn) Writev(bufs [][]byte) (int64, error) {
	n, err := c.Conn.Writev(bufs)
	c.count(n)
	return n, err
}
