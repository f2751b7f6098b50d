package clusterinit

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A node's other ports lie at fixed distances from its Kafka port, as the defaults of the flags do.
const (
	kafkaPort     = 9092
	clusterOffset = 100
	gossipOffset  = 200
	httpOffset    = 552
	portMax       = 65535 - httpOffset

	// nodesMax keeps node IDs below those that a cluster assigns.
	nodesMax = 999
)

// Node is one server.
type Node struct {
	ID         int    `json:"id"`
	Host       string `json:"host"`
	Port       int    `json:"port"` // for Kafka clients
	Controller bool   `json:"controller"`

	Zone        string `json:"zone,omitempty"`
	RoutingPort int    `json:"routingPort,omitempty"` // the first of its range; 0 without zone routing
}

// Name is the name of the node's directory.
func (n Node) Name() string {
	if n.ID == 0 { // see fleetNode
		return FleetDir
	}
	return fmt.Sprint("node-", n.ID)
}

// Kafka returns the address for Kafka clients.
func (n Node) Kafka() string { return n.address(0) }

// Cluster returns the address for other nodes.
func (n Node) Cluster() string { return n.address(clusterOffset) }

// Console returns the URL of the HTTP port.
func (n Node) Console() string { return "https://" + n.address(httpOffset) }

// Loopback reports whether only this machine can reach the node.
func (n Node) Loopback() bool { return n.Host == "localhost" || net.ParseIP(n.Host).IsLoopback() }

func (n Node) address(offset int) string {
	return net.JoinHostPort(n.Host, strconv.Itoa(n.Port+offset))
}

// bindHost returns the host to listen on. Except on loopback that is a wildcard, because a machine behind NAT cannot
// bind the address at which others reach it.
func (n Node) bindHost() string {
	switch {
	case n.Loopback():
		return n.Host
	case strings.Contains(n.Host, ":"):
		return "::"
	}
	return "0.0.0.0"
}

func (n Node) bindAddress(offset int) string {
	return net.JoinHostPort(n.bindHost(), strconv.Itoa(n.Port+offset))
}

func (n Node) sharesMachine(other Node) bool {
	return n.Host == other.Host || n.Loopback() && other.Loopback()
}

// sharesPorts reports whether two nodes compete for the same ports. Nodes on two different loopback addresses do not,
// because each binds only its own address. localhost may be any of them.
func (n Node) sharesPorts(other Node) bool {
	return n.Host == other.Host || n.sharesMachine(other) && (n.Host == "localhost" || other.Host == "localhost")
}

var offsets = []int{0, clusterOffset, gossipOffset, httpOffset}

// collides reports whether one of n's four fixed ports is a port of other, routing ports included. A node without a
// port yet collides with nothing.
func (n Node) collides(other Node) bool {
	placed := n.Port != 0 && other.Port != 0
	return placed && n.sharesPorts(other) && slices.ContainsFunc(offsets, func(offset int) bool {
		port := n.Port + offset
		return slices.Contains(offsets, port-other.Port) || other.RoutingPort != 0 && other.RoutingPorts().Contains(port)
	})
}

func oneMachine(nodes []Node) bool {
	return !slices.ContainsFunc(nodes, func(n Node) bool { return !n.sharesMachine(nodes[0]) })
}

// dnsName requires a last label that is no number, so that a mistyped IP address is not taken for a name.
var dnsName = regexp.MustCompile(`^(\w([\w-]{0,61}\w)?\.)*(\w[\w-]{0,61})?[a-z]([\w-]{0,61}\w)?$`)

// parseHost reads HOST or HOST:PORT. The port is 0 if there is none.
func parseHost(text string) (Node, error) {
	var n Node
	host := strings.ToLower(text)
	if strings.Contains(host, "/") {
		return n, errors.New("expected HOST or HOST:PORT, without a scheme or a path")
	}
	if name, port, err := net.SplitHostPort(host); err == nil {
		host = name
		if n.Port, err = strconv.Atoi(port); err != nil || n.Port < 1 || n.Port > portMax {
			return n, fmt.Errorf("the port must be from 1 to %d, because the HTTP port is %d higher", portMax, httpOffset)
		}
	} else if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		n.Host = strings.TrimSuffix(host, ".")
		if len(n.Host) > 253 || !dnsName.MatchString(n.Host) {
			return n, errors.New("expected a DNS name or an IP address, such as weir-1.example.com, 10.0.0.1 or localhost")
		}
		return n, nil
	}
	ip = ip.Unmap()
	if ip.IsUnspecified() || ip.IsMulticast() || ip.Zone() != "" {
		return n, errors.New("use a name or an address at which clients and the other nodes reach the node")
	}
	n.Host = ip.String()
	return n, nil
}

// place returns the nodes and one more for each host. A host without a port gets the first that its machine has free.
func place(nodes []Node, hosts []string) ([]Node, error) {
	hosts = strings.Fields(strings.ReplaceAll(strings.Join(hosts, " "), ",", " "))
	if len(hosts) == 0 {
		return nil, errors.New("name the host of each node; for three on this machine: localhost localhost localhost")
	}
	if len(nodes)+len(hosts) > nodesMax {
		return nil, fmt.Errorf("%d nodes are more than the limit of %d", len(nodes)+len(hosts), nodesMax)
	}
	first := len(nodes)
	nodes = slices.Clone(nodes)
	for _, host := range hosts {
		n, err := parseNode(host)
		if err != nil {
			return nil, fmt.Errorf("host %.80q: %w", host, err)
		}
		n.ID = len(nodes) + 1
		if i := slices.IndexFunc(nodes, n.collides); i >= 0 {
			return nil, fmt.Errorf("host %q needs a port of node %d at %s; a node also uses the ports %d, %d and %d above "+
				"its own, and any for zone routing",
				host, nodes[i].ID, nodes[i].Kafka(), clusterOffset, gossipOffset, httpOffset)
		}
		if len(nodes) > 0 && n.Loopback() != nodes[0].Loopback() {
			return nil, fmt.Errorf("%s and %s cannot be in one cluster, because other machines cannot reach a loopback "+
				"address", nodes[0].Host, n.Host)
		}
		nodes = append(nodes, n)
	}
	for i := first; i < len(nodes); i++ {
		n := nodes[i]
		if n.Port != 0 {
			continue
		}
		n.Port = kafkaPort
		for slices.ContainsFunc(nodes, n.collides) {
			n.Port++
		}
		nodes[i] = n
	}
	return nodes, nil
}

// appoint makes controllers of nodes at index first and above, until the cluster has total controllers. It prefers the
// zones with the fewest controllers, and within those the machines with the fewest.
func appoint(nodes []Node, first, total int) error {
	have := len(controllers(nodes))
	most := have + len(nodes) - first
	if total%2 == 0 || total < max(have, 1) || total > most {
		return fmt.Errorf("--controllers %d: must be an odd number from %d to %d", total, max(have, 1), most)
	}
	for range total - have {
		chosen := controllers(nodes)
		candidates := slices.DeleteFunc(slices.Clone(nodes[first:]), func(n Node) bool { return n.Controller })
		best := slices.MinFunc(candidates, func(a, b Node) int {
			return cmp.Or(
				count(chosen, a.sharesZone)-count(chosen, b.sharesZone),
				count(chosen, a.sharesMachine)-count(chosen, b.sharesMachine))
		})
		nodes[slices.Index(nodes, best)].Controller = true
	}
	return nil
}

func count(nodes []Node, matches func(Node) bool) (total int) {
	for _, n := range nodes {
		if matches(n) {
			total++
		}
	}
	return total
}

func controllers(nodes []Node) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !n.Controller })
}
