package node

import (
	"encoding/json"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/elastic/balance"
	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// Explanation is what the controller leader's balancer and autoscaler are doing, and why.
type Explanation struct {
	Leader     int32          `json:"leader"`
	Balancer   balance.Status `json:"balancer"`
	Autoscaler scale.Status   `json:"autoscaler"`
}

// Explain returns the explanation, or false unless this node leads a cluster.
func (n *Node) Explain() (Explanation, bool) {
	if n.balancer == nil {
		return Explanation{}, false
	}
	if leads, _ := n.controller.Leads(); !leads {
		return Explanation{}, false
	}
	return Explanation{n.id(), n.balancer.Status(n.controller, n.monitor.Latest()), n.ScaleStatus()}, true
}

// BalancerMoves returns how many moves this node's balancer has begun.
func (n *Node) BalancerMoves() int64 {
	if n.balancer == nil {
		return 0
	}
	return n.balancer.Moves()
}

func (n *Node) serveExplain(*host.Scope, *rpc.Peer, []byte) ([]byte, error) {
	explanation, leads := n.Explain()
	if !leads {
		return nil, api.NotLeader(n.controller.Status().Leader)
	}
	return json.Marshal(explanation)
}

func (n *Node) runBalancer(sc *host.Scope) error { return n.balancer.Run(sc, n.controller, n.monitor) }
