package localcluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
)

// providerTimeout bounds one call to the supervisor.
const providerTimeout = 10 * time.Second

// Provider is the autoscaler's client of the fleet that the supervisor of the cluster in Dir runs.
type Provider struct{ Dir string }

var _ fleet.Zoned = Provider{}

// fleetRequest is the body of POST /fleet/{action}. The response is the pools after the action.
type fleetRequest struct {
	Zone     string       `json:"zone,omitempty"`
	Market   fleet.Market `json:"market"`
	Desired  int          `json:"desired"`
	Instance string       `json:"instance"`
}

// Describe implements fleet.Provider.
func (p Provider) Describe(sc *host.Scope) ([]fleet.Pool, error) {
	return p.call(sc, "describe", fleetRequest{})
}

// Resize implements fleet.Provider.
func (p Provider) Resize(sc *host.Scope, market fleet.Market, desired int) error {
	return p.ResizeIn(sc, "", market, desired)
}

// ResizeIn implements fleet.Zoned.
func (p Provider) ResizeIn(sc *host.Scope, zone string, market fleet.Market, desired int) error {
	_, err := p.call(sc, "resize", fleetRequest{Zone: zone, Market: market, Desired: desired})
	return err
}

// Terminate implements fleet.Provider.
func (p Provider) Terminate(sc *host.Scope, instance string) error {
	_, err := p.call(sc, "terminate", fleetRequest{Instance: instance})
	return err
}

func (p Provider) call(ctx context.Context, action string, request fleetRequest) (pools []fleet.Pool, err error) {
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	body, err := json.Marshal(request)
	if err == nil {
		body, err = call(ctx, p.Dir, http.MethodPost, "/fleet/"+action, body)
	}
	if err == nil {
		err = json.Unmarshal(body, &pools)
	}
	if err != nil {
		return nil, fmt.Errorf("local fleet: %s: %w", action, err)
	}
	return pools, nil
}

// serveFleet is the supervisor's side of Provider.
func (s *Control) serveFleet(w http.ResponseWriter, r *http.Request) {
	f := s.c.fleet
	var request fleetRequest
	err := json.NewDecoder(io.LimitReader(r.Body, orderBytesMax)).Decode(&request)
	switch action := r.PathValue("action"); {
	case err != nil:
	case !f.spec.hasFleet():
		err = fmt.Errorf("the cluster in %s has no fleet; start it with `weir dev up --scale 1..6`", s.dir)
	case action == "resize":
		err = f.resize(fleet.Key{Zone: request.Zone, Market: request.Market}, request.Desired)
	case action == "terminate":
		f.terminate(request.Instance)
	case action != "describe":
		err = fmt.Errorf("unknown action %q", action)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(f.describe()) // fails only if the client has left
}
