package node

import (
	"encoding/json"
	"time"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// reliefSlack is how much longer than its two periods a relief may take.
const reliefSlack = 2 * time.Second

// reliefEndpoint ends connections for the controller leader, one round at a time.
func reliefEndpoint(n *Node) rpc.Endpoint {
	serve := func(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
		r, err := load.DecodeRelief(request)
		if err != nil {
			return nil, err
		}
		if !n.serves.Load() || n.Broker().Epoch() != r.Epoch {
			return nil, &rpc.Status{Code: api.CodeGone, Text: "the broker has restarted"}
		}
		return json.Marshal(n.Broker().Relieve(sc, r))
	}
	return rpc.Endpoint{Method: load.ReliefMethod, Name: "node.relief", Handler: serve, Concurrency: 1}
}

func balanceConnections(n *Node, sc *host.Scope) error {
	relieve := func(sc *host.Scope, address string, r load.Relief) (ended int, _ error) {
		request, err := json.Marshal(r)
		if err != nil {
			return 0, err
		}
		response, err := n.pool.Call(sc, address, load.ReliefMethod, request, 2*r.Period+reliefSlack)
		if err != nil {
			return 0, err
		}
		err = json.Unmarshal(response, &ended)
		return ended, err
	}
	return n.balancer.RunConnections(sc, n.controller, n.monitor, relieve)
}
