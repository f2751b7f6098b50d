package server

import (
	"errors"
	"fmt"
	"net"
	"os"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/fleet/kubefleet"
)

// kubernetesSettings configure --fleet kubernetes, whose instances are pods.
type kubernetesSettings kubefleet.Config

func (k *kubernetesSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&k.OnDemandTemplate, "kubernetes-template", "",
		"with --fleet kubernetes: PodTemplate of on-demand brokers"+zonePoolsUsage)
	f.StringVar(&k.SpotTemplate, "kubernetes-spot-template", "",
		"with --fleet kubernetes: PodTemplate of spot brokers"+zonePoolsUsage)
	f.StringVar(&k.Credentials, "kubernetes-service-account", kubefleet.ServiceAccountDir,
		"with --fleet kubernetes or --kubernetes-node: DIRECTORY with the files token, ca.crt and namespace")
}

func (k *kubernetesSettings) validate(c *serverConfig) error {
	selected, hasTemplate := c.elastic.provider == fleetKubernetes, k.SpotTemplate != "" || k.OnDemandTemplate != ""
	switch {
	case selected && !hasTemplate:
		return errors.New("--fleet kubernetes requires --kubernetes-template, --kubernetes-spot-template or both")
	case !selected && hasTemplate:
		return errors.New("--kubernetes-template and --kubernetes-spot-template apply only with --fleet kubernetes")
	case hasTemplate && k.SpotTemplate == k.OnDemandTemplate:
		return fmt.Errorf("--kubernetes-template and --kubernetes-spot-template both name %q; use one template for each",
			k.SpotTemplate)
	}
	return c.elastic.checkPools("--kubernetes-template and --kubernetes-spot-template",
		k.SpotTemplate, k.OnDemandTemplate)
}

// inPod returns the settings with the address of the API server, which a pod has in its environment.
func (k *kubernetesSettings) inPod() (kubefleet.Config, error) {
	cfg := kubefleet.Config(*k)
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return cfg, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	cfg.Addr = net.JoinHostPort(host, port)
	return cfg, nil
}

func (k *kubernetesSettings) provider() (fleet.Provider, error) {
	cfg, err := k.inPod()
	if err != nil {
		return nil, fmt.Errorf("--fleet kubernetes: %w; run the controllers in pods", err)
	}
	provider, err := kubefleet.Open(cfg)
	if err != nil {
		return nil, fmt.Errorf("--fleet kubernetes: %w", err)
	}
	return provider, nil
}
