package clusterinit

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/internal/zone"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

// FleetDir is the directory that all brokers of the Auto Scaling groups start from.
const FleetDir = "fleet"

// Fleet describes the brokers that the autoscaler launches on AWS. The zero value is a cluster without any.
type Fleet struct {
	Min int `json:"min"`
	Max int `json:"max"`
	// The Auto Scaling groups, as the server's flags name them.
	SpotGroups     string `json:"spotGroups,omitempty"`
	OnDemandGroups string `json:"onDemandGroups,omitempty"`
	// Domain is that of the instances' private DNS names. Their addresses are not known yet, so they share a wildcard
	// certificate.
	Domain string `json:"domain"`
}

func (c *cluster) hasFleet() bool { return c.Fleet != Fleet{} }

// checkFleet refuses a fleet that the nodes would refuse, or whose brokers could not serve.
func (c *cluster) checkFleet() error {
	if !c.hasFleet() {
		return nil
	}
	f := c.Fleet
	store, err := storefile.Parse(c.files[storeFile])
	switch {
	case err != nil:
		return err
	case f.Max == 0 || f.Domain == "" || f.SpotGroups+f.OnDemandGroups == "":
		return errors.New("autoscaling needs --scale, --fleet-domain, and --aws-spot-group, --aws-on-demand-group or both")
	case !dnsName.MatchString(f.Domain) || !strings.Contains(f.Domain, "."): // clients refuse a wildcard like *.internal
		return fmt.Errorf("--fleet-domain %.80q: expected the domain of the instances' private DNS names in lower case, "+
			"such as ec2.internal or eu-west-1.compute.internal", f.Domain)
	case store.Type == objectstore.TypeFilesystem:
		return errors.New("the brokers of --scale run on other machines; name a bucket with --objstore-config")
	case c.WAL != WALObject:
		return errors.New("the WAL of an autoscaled broker must outlive its instance; remove --wal " + c.WAL)
	case c.Routing && len(c.nodes)+f.Max >= zone.DefaultPorts:
		return fmt.Errorf("--scale %d..%d: with --zone-routing, a cluster has at most %d nodes; lower the maximum",
			f.Min, f.Max, zone.DefaultPorts-1)
	}
	return c.checkGroups()
}

// checkGroups requires groups in the zones of the nodes, because a fleet broker takes its zone's name from AWS.
func (c *cluster) checkGroups() error {
	const flags = "--aws-spot-group and --aws-on-demand-group"
	groups, err := fleet.ParseNames(c.Fleet.SpotGroups, c.Fleet.OnDemandGroups)
	if err != nil {
		return fmt.Errorf("%s: %w", flags, err)
	}
	zones := slices.Compact(slices.Sorted(slices.Values(addresses(c.nodes, func(n Node) string { return n.Zone }))))
	least := scale.ZoneMinimum * len(zones)
	switch {
	case len(zones) == 1 && len(fleet.ZonesOf(groups)) > 0:
		return fmt.Errorf("%s: the hosts are not in several zones; name each group without ZONE=", flags)
	case len(zones) == 1:
		return nil
	case !slices.Equal(zones, fleet.ZonesOf(groups)):
		return fmt.Errorf("%s: write ZONE=NAME for each zone of the hosts, which are %s", flags, strings.Join(zones, ", "))
	case c.Fleet.Max < least:
		return fmt.Errorf("--scale %d..%d: a zone may need %d brokers; raise the maximum to at least %d",
			c.Fleet.Min, c.Fleet.Max, scale.ZoneMinimum, least)
	}
	return nil
}

// fleetNode stands for any broker of the fleet. It has no ID, and the ports of the first node.
func (c *cluster) fleetNode() Node {
	return Node{Host: "*." + c.Fleet.Domain, Port: c.nodes[0].Port, RoutingPort: c.nodes[0].RoutingPort}
}

// fleetFlags returns the flags that give a fleet broker its addresses, or "" without a fleet.
func (c *cluster) fleetFlags() string {
	if !c.hasFleet() {
		return ""
	}
	port := c.fleetNode().Port
	return fmt.Sprintf("--listen IP:%d --advertise NAME.%s:%[1]d --cluster-listen IP:%[3]d --http IP:%d",
		port, c.Fleet.Domain, port+clusterOffset, port+httpOffset)
}

func (c *cluster) addFleet(t *tree) error {
	if !c.hasFleet() {
		return nil
	}
	n := c.fleetNode()
	header := "# Start each broker of the Auto Scaling groups with its own address and private DNS name:\n" +
		"#   weir server --config " + ConfigFile + " " + c.fleetFlags() + "\n" + keysHelp +
		"roles: [broker]\n" + c.peers()
	if !c.nodes[0].Loopback() { // a firewall needs a fixed port
		header += fmt.Sprintf("gossip-listen: %q\n", n.bindAddress(gossipOffset))
	}
	return c.addNodeDir(t, n, header)
}

// nodeFleet returns the lines of a node's file about AWS.
func (c *cluster) nodeFleet(n Node) string {
	if !c.hasFleet() {
		return ""
	}
	text := "\naws-metadata: true\n"
	if !n.Controller {
		return text
	}
	text += "# The bounds count only the brokers of the groups. Keep these lines the same on every controller.\n" +
		fmt.Sprintf("fleet: aws\nscale: %d..%d\n", c.Fleet.Min, c.Fleet.Max)
	if c.Fleet.SpotGroups != "" {
		text += fmt.Sprintf("aws-spot-group: %q\n", c.Fleet.SpotGroups)
	}
	if c.Fleet.OnDemandGroups != "" {
		text += fmt.Sprintf("aws-on-demand-group: %q\n", c.Fleet.OnDemandGroups)
	}
	return text
}

func (c *cluster) fleetWarnings() []string {
	if !c.hasFleet() || !c.nodes[0].Loopback() {
		return nil
	}
	return []string{"the hosts are loopback addresses, so brokers on other instances cannot join them"}
}
