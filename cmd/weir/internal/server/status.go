package server

import (
	"encoding/json"
	"net/http"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/metadata"
)

// statusHandler serves cli.StatusPath. current returns nil while the node starts.
func statusHandler(current func() *node.Node) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		n := current()
		if n == nil {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Cache-Control", "no-store")
		_ = json.NewEncoder(w).Encode(statusOf(n)) // it fails only if the client has gone
	}
}

func statusOf(n *node.Node) cli.ServerStatus {
	status := cli.ServerStatus{Cluster: n.ClusterID(), Standalone: n.Standalone(), Controllers: n.ControllerAddresses()}
	if !status.Standalone {
		return status
	}
	n.Metadata().Read(func(s *metadata.State) {
		status.Level = uint32(s.Level())
		for _, broker := range cli.Brokers(s) {
			if broker.ID == n.ID() {
				status.Broker = broker
			}
		}
	})
	status.Broker.Kafka = n.Advertised()
	if b := n.Broker(); b != nil {
		status.Broker.PendingBytes = new(b.Engine().Stats().PendingBytes)
	}
	status.Health = n.Health()
	return status
}
