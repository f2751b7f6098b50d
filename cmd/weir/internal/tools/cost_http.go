package tools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/server"
)

const (
	usageTimeout  = 5 * time.Second
	usageBytesMax = 256 << 20
)

// getUsage calls GET /usage. An error wraps cli.ErrNoHTTPServer if no HTTP server responded.
func getUsage(ctx context.Context, target cli.HTTPTarget) (*server.UsageResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	resp, err := target.Get(ctx, server.UsagePath)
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
	var usage server.UsageResponse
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
func withUsageSource(
	ctx context.Context, server cli.HTTPTarget, cluster cli.AdminTarget, fn func(usageSource) error,
) error {
	httpAddr, clusterAddr := server.Addr, cluster.Addr
	if httpAddr == "" {
		return withClusterSource([]string{clusterAddr}, cluster.TLS, fn)
	}
	first, err := getUsage(ctx, server)
	switch {
	case err == nil && first.Standalone:
		return fn(&standaloneSource{server: server, last: first})
	case err == nil:
		return withClusterSource(first.Controllers, cluster.TLS, fn)
	case !errors.Is(err, cli.ErrNoHTTPServer):
		return cli.ConnectError{Err: fmt.Errorf("meter the server at %s: %w", httpAddr, err)}
	}
	err = fmt.Errorf("meter the server at %s: %w; set --http to the --http address of a running `weir server`",
		httpAddr, err)
	if clusterAddr == "" {
		return cli.ConnectError{Err: err}
	}
	if clusterErr := withClusterSource([]string{clusterAddr}, cluster.TLS, fn); clusterErr != nil {
		return errors.Join(err, clusterErr)
	}
	return nil
}

// standaloneSource samples a standalone server over HTTP.
type standaloneSource struct {
	server cli.HTTPTarget
	last   *server.UsageResponse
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
