package server

import (
	"encoding/json"
	"net/http"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/node"
)

// UsagePath is the HTTP route that weir cost samples.
const UsagePath = "/usage"

// UsageResponse is the body of GET /usage.
type UsageResponse struct {
	Cluster     string         `json:"cluster"`
	Standalone  bool           `json:"standalone"`
	Controllers []string       `json:"controllers,omitempty"` // cluster addresses
	Reading     cost.Reading   `json:"reading"`
	Inventory   cost.Inventory `json:"inventory,omitzero"`
}

// UsageHandler serves UsagePath. current returns nil while the node starts.
func UsageHandler(current func() *node.Node) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		n := current()
		if n == nil {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		usage := UsageResponse{
			Cluster: n.ClusterID(), Standalone: n.Standalone(), Controllers: n.ControllerAddresses(), Reading: n.Usage(),
		}
		if usage.Standalone { // for a cluster, weir cost takes the inventory from its own replica of the metadata
			usage.Inventory = n.Inventory()
		}
		_ = json.NewEncoder(w).Encode(usage) // it fails only if the client has gone
	}
}
