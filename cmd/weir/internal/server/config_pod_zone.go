package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/elastic/fleet/kubefleet"
	"github.com/weirmq/weir/internal/host/oshost"
)

// podZoneSettings is --kubernetes-node. Before Kubernetes 1.35, only the API server can tell a pod its zone.
type podZoneSettings struct {
	optionalSteps

	node string
}

func (s *podZoneSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&s.node, "kubernetes-node", "", "take --rack from the label "+kubefleet.ZoneLabel+" of this Node")
}

func (s *podZoneSettings) validate(c *serverConfig) error {
	switch {
	case s.node == "":
		return nil
	case c.ClusterListen == "":
		return errors.New("--kubernetes-node applies only in cluster mode; also set --cluster-listen")
	case c.Rack != "":
		return errors.New("--kubernetes-node sets --rack; remove one of them")
	}
	return nil
}

func (s *podZoneSettings) provide(h *oshost.Host, c *serverConfig, cfg *node.Config) error {
	if s.node == "" {
		return nil
	}
	api, err := c.elastic.kube.inPod()
	if err != nil {
		return fmt.Errorf("--kubernetes-node: %w; outside a pod, use --rack", err)
	}
	rack, err := kubefleet.NodeZone(context.Background(), api, s.node)
	if err != nil {
		return fmt.Errorf("--kubernetes-node %s: %w", s.node, err)
	}
	if rack == "" {
		h.Log().Warn("the Kubernetes Node has no zone label", "name", s.node, "label", kubefleet.ZoneLabel)
		return nil
	}
	c.Rack, cfg.Rack = rack, rack
	return nil
}
