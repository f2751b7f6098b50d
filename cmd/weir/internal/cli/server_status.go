package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/health"
)

// StatusPath is the HTTP route on which weir cluster and weir broker find a standalone server, which has no cluster
// port.
const StatusPath = "/status"

const (
	statusTimeout  = 5 * time.Second
	statusBytesMax = 1 << 20 // one broker and its problems take a few KiB
)

// ServerStatus is the body of GET /status. A node of a cluster sends only the first three fields.
type ServerStatus struct {
	Cluster     string   `json:"cluster"`
	Standalone  bool     `json:"standalone"`
	Controllers []string `json:"controllers,omitempty"` // cluster addresses

	Level  uint32        `json:"featureLevel,omitempty"`
	Broker BrokerStatus  `json:"broker,omitzero"`
	Health health.Report `json:"health,omitzero"`
}

// AskServer calls GET /status. An error wraps ErrNoHTTPServer if no HTTP server responded.
func AskServer(ctx context.Context, target HTTPTarget) (*ServerStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	resp, err := target.Get(ctx, StatusPath)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // it was only read
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return nil, errors.New("it is an earlier release of weir, or another program; upgrade it, or correct --http")
	case http.StatusServiceUnavailable:
		return nil, fmt.Errorf("it is still starting; %s/readyz says what it waits for", strings.TrimSuffix(target.Addr, "/"))
	default:
		return nil, fmt.Errorf("it responded with HTTP status %d; check --http", resp.StatusCode)
	}
	var status ServerStatus
	err = json.NewDecoder(io.LimitReader(resp.Body, statusBytesMax)).Decode(&status)
	if err != nil || status.Cluster == "" {
		return nil, errors.New("its response is not that of a weir server; check --http")
	}
	return &status, nil
}
