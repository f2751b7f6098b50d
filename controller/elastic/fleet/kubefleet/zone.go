package kubefleet

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

// ZoneLabel is the label in which a Node has its availability zone.
const ZoneLabel = "topology.kubernetes.io/zone"

// NodeZone returns the ZoneLabel of a Node, or "" if it has none. It needs no template in cfg.
func NodeZone(ctx context.Context, cfg Config, name string) (string, error) {
	api, err := newClient(cfg.Addr, cfg.Credentials)
	if err != nil {
		return "", err
	}
	defer api.http.CloseIdleConnections()
	api.base = "https://" + cfg.Addr + "/api/v1/" // Nodes are in no namespace
	node, err := get[struct{ Metadata objectMeta }](ctx, api, "nodes/"+url.PathEscape(name))
	if hasStatus(err, http.StatusForbidden) {
		return "", fmt.Errorf("%w; bind the service account to a ClusterRole that can get nodes", err)
	}
	return node.Metadata.Labels[ZoneLabel], err
}
