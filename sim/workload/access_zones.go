package workload

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/sim/check"
)

// saslRoute names the address at which the clients of a zone reach a broker's SASL listener.
type saslRoute struct{ zone, broker string }

// routesSASL reports whether the client is told tunnels on the SASL listener.
func routesSASL(k *accessClient) bool {
	return k.a.wire.zone != nil && k.c.settings.Cluster.Routing.SASL
}

// isSASLPort reports whether a client of the SASL listener may be sent to a port.
func isSASLPort(k *accessClient, port int32) bool {
	routed := port >= zone.DefaultFirstPort && port < zone.DefaultFirstPort+zone.DefaultPorts
	return hostPort("", port) == ":"+saslPort || routed && routesSASL(k)
}

// learnSASLRoutes asks for the addresses of a listener, which only a client that has logged in is told.
func learnSASLRoutes(k *accessClient, c *brokerConn) {
	if !routesSASL(k) || !c.open() || !c.login.Accepted {
		return
	}
	if machineOf(c.wire.addr) != c.broker {
		k.c.exercised.Add(WorkTunneledLogins, 1)
	}
	if slices.Contains(meteredUsers, c.login.User) || c.login.User == check.ThrottledUser {
		return // the history must have every request that counts towards a quota
	}
	resp, _ := k.exchange(c, emptyMetadataRequest())
	if resp == nil {
		return
	}
	view := k.a.wire.zone
	for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
		if b.NodeID < fallbackIDBase {
			k.saslRoutes[saslRoute{view.zone, view.machine(b.NodeID)}] = hostPort(b.Host, b.Port)
		}
	}
}

// listenerAddress returns where to dial a broker's listener.
func listenerAddress(k *accessClient, broker, port string) string {
	if port == saslPort && routesSASL(k) {
		key := saslRoute{k.a.wire.zone.zone, broker}
		if addr, known := k.saslRoutes[key]; known {
			return addr
		}
	}
	return broker + ":" + port
}

// forgetAddress makes the clients look for a broker again after a connection to it has failed.
func forgetAddress(k *accessClient, c *brokerConn) {
	k.a.wire.guide.lost(c.broker + ":" + plaintextPort)
	byName := func(x, y saslRoute) int { return cmp.Or(cmp.Compare(x.zone, y.zone), cmp.Compare(x.broker, y.broker)) }
	for _, route := range slices.SortedFunc(maps.Keys(k.saslRoutes), byName) {
		if k.saslRoutes[route] == c.wire.addr {
			delete(k.saslRoutes, route)
		}
	}
}
