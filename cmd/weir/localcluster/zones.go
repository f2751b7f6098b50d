package localcluster

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/internal/units"
	"github.com/weirmq/weir/internal/zone"
)

const (
	zoneNames = "abcdefghi"
	// routingPorts exceeds nodesMax, so that one broker can be the entry of all others.
	routingPorts = 64
	// Without a base port, the search begins at one of these ranges. A broker binds most of its ports only when it
	// needs them, so they lie below those that the kernel gives to outgoing connections.
	routingFirstPort, routingRanges = 10240, 128
)

// zones returns the names of the zones, if there are any.
func (s *Spec) zones() []string { return strings.Split(zoneNames[:s.Zones], "") }

// routes reports whether the plan gives brokers their ports for zone routing.
func (s *Spec) routes() bool {
	on, _ := units.Bool(s.Set["zone-routing"]) // the nodes report a bad value
	return on && s.Zones > 0
}

func (s *Spec) checkZones() error {
	switch {
	case s.Zones == 0:
		return nil
	case s.Zones < 0 || s.Zones > len(zoneNames):
		return fmt.Errorf("%d zones: must be between 1 and %d", s.Zones, len(zoneNames))
	case !s.hasFleet() && s.Brokers < s.Zones:
		return fmt.Errorf("%d zones need at least as many brokers, not %d", s.Zones, s.Brokers)
	case s.hasFleet() && s.FleetMax < 2*s.Zones:
		return fmt.Errorf("scale %d..%d: a zone may need two instances; raise the maximum to %d",
			s.FleetMin, s.FleetMax, 2*s.Zones)
	case s.routes() && s.ClientProxies:
		return errors.New("zone routing would take clients past the client proxies; use only one of them")
	}
	for _, name := range []string{"rack", "zone-routing-ports"} {
		if _, set := s.Set[name]; set {
			return fmt.Errorf("with zones, the setting %s is assigned per node and cannot be overridden", name)
		}
	}
	return nil
}

// planZones deals the nodes to the zones in turn, which spreads both the controllers and the brokers.
func (s *Spec) planZones(nodes []*Node) error {
	if s.Zones == 0 {
		return nil
	}
	for i, n := range nodes {
		n.Zone = s.zones()[i%s.Zones]
		if err := s.planRouting(n, nodes); err != nil {
			return err
		}
	}
	return nil
}

// planRouting gives a broker a free range of ports that none of the other nodes has.
func (s *Spec) planRouting(n *Node, others []*Node) error {
	if !n.Broker || !s.routes() {
		return nil
	}
	start := s.BasePort + portsEach*100
	if s.BasePort == 0 {
		start = routingFirstPort + rand.IntN(routingRanges)*routingPorts
	}
	for first := start; first+routingPorts <= math.MaxUint16; first += routingPorts {
		ports := zone.PortsFrom(first, routingPorts)
		taken := slices.ContainsFunc(others, func(other *Node) bool { return other.routing == ports })
		if !taken && allFree(ports) {
			n.routing = ports
			return nil
		}
	}
	return fmt.Errorf("zone routing needs %d free ports above %d for each broker; choose a lower base port",
		routingPorts, start)
}

func allFree(ports zone.PortRange) bool {
	var held reservations
	defer held.release()
	for port := ports.First; port <= ports.Last; port++ {
		if _, err := held.take(net.JoinHostPort(loopback, strconv.Itoa(port))); err != nil {
			return false
		}
	}
	return true
}

// setZone adds a node's rack and routing ports to its settings.
func (n *Node) setZone(set map[string]string) {
	if n.Zone != "" {
		set["rack"] = n.Zone
	}
	if n.routing.First != 0 {
		set["zone-routing-ports"] = n.routing.String()
	}
}
