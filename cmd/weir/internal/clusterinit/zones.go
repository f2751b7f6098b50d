package clusterinit

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/zone"
)

// routingOffset puts the routing ports of a node with the default Kafka port at their default too.
const routingOffset = zone.DefaultFirstPort - kafkaPort

// RoutingPorts returns the node's range. It is valid only if RoutingPort is set.
func (n Node) RoutingPorts() zone.PortRange { return zone.PortsFrom(n.RoutingPort, zone.DefaultPorts) }

func (n Node) hasZone() bool { return n.Zone != "" }

func (n Node) sharesZone(other Node) bool { return n.hasZone() && n.Zone == other.Zone }

// parseNode reads [ZONE=]HOST[:PORT].
func parseNode(text string) (Node, error) {
	name, host, zoned := strings.Cut(text, "=")
	if !zoned {
		return parseHost(text)
	}
	n, err := parseHost(host)
	if err != nil {
		return n, err
	}
	// Catch HOST=ZONE, the wrong order. parseHost cannot, because most zone names are valid host names.
	if name == "localhost" || strings.ContainsAny(name, ".:") {
		return n, errors.New("expected ZONE=HOST, with a zone such as us-east-1a first")
	}
	n.Zone = name
	return n, zone.CheckName(name)
}

// planZones checks the zones of the nodes from first on, and gives them their routing ports.
func (c *cluster) planZones(first int) error {
	if !c.Routing && c.Subnets == "" && !slices.ContainsFunc(c.nodes, Node.hasZone) {
		return nil
	}
	for _, n := range c.nodes[first:] {
		if !n.hasZone() {
			return fmt.Errorf("host %s has no zone, but this cluster uses zones; write ZONE=%[1]s", n.Host)
		}
		for _, other := range c.neighbours(n) {
			if !n.Loopback() && other.hasZone() && other.Zone != n.Zone {
				return fmt.Errorf("host %s cannot be in both %s and %s", n.Host, n.Zone, other.Zone)
			}
		}
	}
	if !c.Routing {
		return nil
	}
	if len(c.nodes) >= zone.DefaultPorts {
		return fmt.Errorf("%d nodes are more than the limit of %d with --zone-routing", len(c.nodes), zone.DefaultPorts-1)
	}
	for i, n := range c.nodes[first:] {
		n.RoutingPort = c.freeRoutingPort(n)
		if n.RoutingPorts().Last > math.MaxUint16 {
			return fmt.Errorf("host %s leaves no room for %d routing ports above its others; choose a lower port",
				n.Kafka(), zone.DefaultPorts)
		}
		c.nodes[first+i] = n
	}
	return nil
}

// freeRoutingPort returns the start of the first range above a node's other ports that its machine has free.
func (c *cluster) freeRoutingPort(n Node) int {
	var taken []zone.PortRange
	for _, other := range c.nodes {
		if !n.sharesPorts(other) {
			continue
		}
		for _, offset := range offsets {
			taken = append(taken, zone.PortsFrom(other.Port+offset, 1))
		}
		if other.RoutingPort != 0 {
			taken = append(taken, other.RoutingPorts())
		}
	}
	slices.SortFunc(taken, func(a, b zone.PortRange) int { return a.First - b.First })
	first := n.Port + routingOffset
	for _, ports := range taken {
		if ports.First < first+zone.DefaultPorts {
			first = max(first, ports.Last+1)
		}
	}
	return first
}

func (c *cluster) nodeZone(n Node) string {
	var text string
	if n.hasZone() { // a fleet broker learns its zone from AWS
		text = fmt.Sprintf("\nrack: %q\n", n.Zone)
	}
	if c.Subnets != "" {
		text += fmt.Sprintf("zone-subnets: %q\n", c.Subnets)
	}
	if c.Routing {
		text += fmt.Sprintf("zone-routing: true\n# Kafka clients must reach these too.\nzone-routing-ports: %s\n",
			n.RoutingPorts())
	}
	return text
}

// zoneWarnings describes the choices of zones that are valid, but probably a mistake.
func (c *cluster) zoneWarnings() (list []string) {
	var zones []string
	votes := map[string]int{}
	for _, n := range c.nodes {
		if !slices.Contains(zones, n.Zone) {
			zones = append(zones, n.Zone)
		}
		if n.Controller {
			votes[n.Zone]++
		}
	}
	decisive := slices.IndexFunc(zones, func(name string) bool { return 2*votes[name] >= len(controllers(c.nodes)) })
	switch {
	case len(zones) == 1 && c.Routing:
		list = append(list, "zone routing has no effect until there are nodes in a second zone")
	case len(zones) == 1:
	case slices.Contains(zones, ""):
		list = append(list, "the earlier nodes were written without a zone; set rack in each "+ConfigFile)
	case decisive >= 0:
		list = append(list, fmt.Sprintf("the cluster stops while zone %s is down, because controller quorum needs it; "+
			"put three controllers in three zones", zones[decisive]))
	}
	subnets, _ := zone.ParseSubnets(c.Subnets) // a node refuses a table that was edited wrongly
	for _, subnet := range subnets {
		if !slices.Contains(zones, subnet.Zone) {
			list = append(list, fmt.Sprintf("--zone-subnets puts %s in zone %s, which has no node", subnet.Prefix, subnet.Zone))
		}
	}
	return list
}

// clientZone returns the lines that tell an application how to name its zone.
func (c *cluster) clientZone() string {
	if !c.nodes[0].hasZone() {
		return ""
	}
	return zoneHelp + fmt.Sprintf("#client.id=my-app,zone=%[1]s\n#client.rack=%[1]s\n", c.nodes[0].Zone)
}

const zoneHelp = "# To keep its traffic in its zone, give each application its own:\n"
