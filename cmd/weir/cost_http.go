package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/weirmq/weir/internal/elastic/cost"
	"github.com/weirmq/weir/node"
)

const (
	usagePath     = "/usage"
	usageTimeout  = 5 * time.Second
	usageBytesMax = 256 << 20
)

// usageResponse is the body of GET /usage.
type usageResponse struct {
	Cluster     string         `json:"cluster"`
	Standalone  bool           `json:"standalone"`
	Controllers []string       `json:"controllers,omitempty"` // cluster addresses
	Reading     cost.Reading   `json:"reading"`
	Inventory   cost.Inventory `json:"inventory,omitzero"`
}

func usageHandler(current func() *node.Node) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		n := current()
		if n == nil {
			http.Error(w, "not ready", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		usage := usageResponse{
			Cluster: n.ClusterID(), Standalone: n.Standalone(), Controllers: n.ControllerAddresses(), Reading: n.Usage(),
		}
		if usage.Standalone { // for a cluster, weir cost takes the inventory from its own replica of the metadata
			usage.Inventory = n.Inventory()
		}
		_ = json.NewEncoder(w).Encode(usage) // it fails only if the client has gone
	}
}

// getUsage calls GET /usage. An error wraps errNoHTTPServer if no HTTP server responded.
func getUsage(ctx context.Context, server httpTarget) (*usageResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	resp, err := server.get(ctx, usagePath)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return nil, errors.New("it has no /usage route; upgrade it, or use --cluster if it belongs to a cluster")
	case http.StatusServiceUnavailable:
		return nil, errors.New("it is still starting")
	default:
		return nil, fmt.Errorf("HTTP status %d", resp.StatusCode)
	}
	var usage usageResponse
	if err := json.NewDecoder(io.LimitReader(resp.Body, usageBytesMax)).Decode(&usage); err != nil {
		return nil, fmt.Errorf("invalid response: %w", err)
	}
	if usage.Cluster == "" {
		return nil, errors.New("invalid response: no cluster id")
	}
	return &usage, nil
}

// withUsageSource runs fn on the node at server, or on its cluster if it has one. If server has no address or does not
// respond, it runs fn on cluster.
func withUsageSource(ctx context.Context, server httpTarget, cluster adminTarget, fn func(usageSource) error) error {
	httpAddr, clusterAddr := server.addr, cluster.addr
	if httpAddr == "" {
		return withClusterSource([]string{clusterAddr}, cluster.tls, fn)
	}
	first, err := getUsage(ctx, server)
	switch {
	case err == nil && first.Standalone:
		return fn(&standaloneSource{server: server, last: first})
	case err == nil:
		return withClusterSource(first.Controllers, cluster.tls, fn)
	case !errors.Is(err, errNoHTTPServer):
		return connectError{fmt.Errorf("meter the server at %s: %w", httpAddr, err)}
	}
	err = fmt.Errorf("meter the server at %s: %w; set --http to the --http address of a running `weir server`",
		httpAddr, err)
	if clusterAddr == "" {
		return connectError{err}
	}
	if clusterErr := withClusterSource([]string{clusterAddr}, cluster.tls, fn); clusterErr != nil {
		return errors.Join(err, clusterErr)
	}
	return nil
}

// standaloneSource samples a standalone server over HTTP.
type standaloneSource struct {
	server httpTarget
	last   *usageResponse
}

func (s *standaloneSource) annotate(r *meterReport) { r.Cluster = s.last.Cluster }

func (s *standaloneSource) sample() cost.Sample {
	server := cost.NodeSample{Node: s.last.Reading.Node}
	switch usage, err := getUsage(context.Background(), s.server); {
	case err != nil:
		server.Problem = err.Error()
	case usage.Cluster != s.last.Cluster:
		server.Problem = "a server of another cluster now has its address"
	default:
		s.last, server.Reading = usage, &usage.Reading
	}
	return cost.Sample{Inventory: s.last.Inventory, Nodes: []cost.NodeSample{server}}
}
