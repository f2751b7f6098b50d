package messaging

import (
	"slices"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/sim/messaging/queueclient"
	"github.com/weirmq/weir/sim/workload"
)

// configure gives a node the listeners of the run's features. The later ones add what the earlier ones have not.
func configure(s *workload.Settings, cfg *node.Config) {
	serveQueues(s, cfg)
	serveAMQP(s, cfg)
	serveMQTT(s, cfg)
	serveInterop(s, cfg)
	serveModel(s, cfg)
}

// addListener adds a protocol's listener with or without a login, unless another feature has.
func addListener(listeners *[]broker.Listener, port string, login bool) {
	wanted := broker.Listener{Listen: ":" + port}
	if login {
		wanted.Listen = ":" + queueclient.LoginPort(port)
		wanted.Security.Mechanisms = []broker.Mechanism{broker.Plain}
	}
	if !slices.ContainsFunc(*listeners, func(other broker.Listener) bool { return other.Listen == wanted.Listen }) {
		*listeners = append(*listeners, wanted)
	}
}

// requireACLs confines the users who log in, and leaves the others super users.
func requireACLs(cfg *node.Config) {
	cfg.Listeners.SASL.AccessKeyRoot = "the root of the simulated access keys"
	cfg.Authorization = broker.Authorization{Enabled: true, SuperUsers: "User:ANONYMOUS"}
}
