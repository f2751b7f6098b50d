package server

import (
	"context"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/internal/host"
)

// defaultClusterPort is tried for a --join entry without a port, in addition to the node's own cluster port.
const defaultClusterPort = "9192"

var hostName = regexp.MustCompile(`^[\w.-]*[A-Za-z][\w.-]*$`)

// withDefaultPorts expands the entries of --join that have no port. It leaves malformed ones for validation to report.
func withDefaultPorts(join []string, advertise string) (list []string) {
	_, own, _ := net.SplitHostPort(advertise)
	for _, addr := range join {
		name := strings.TrimSuffix(strings.TrimPrefix(addr, "["), "]")
		if _, err := netip.ParseAddr(name); err != nil && !hostName.MatchString(addr) {
			list = append(list, addr)
			continue
		}
		for _, port := range slices.Compact([]string{own, defaultClusterPort}) {
			list = append(list, net.JoinHostPort(name, port))
		}
	}
	return list
}

// resolver returns the IP addresses of a name, at least one or an error.
type resolver func(ctx context.Context, name string) ([]string, error)

// resolve returns "ip:port" for each address of the host in addr.
func (r resolver) resolve(ctx context.Context, addr string) ([]string, error) {
	name, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if _, err := netip.ParseAddr(name); err == nil || name == "" {
		return []string{addr}, nil
	}
	ips, err := r(ctx, name)
	var list []string
	for _, ip := range ips {
		list = append(list, net.JoinHostPort(ip, port))
	}
	return list, err
}

// lookup implements node.Config.Resolve.
func (r resolver) lookup(sc *host.Scope, addr string) ([]string, error) { return r.resolve(sc, addr) }

// nodeIDFlag is --node-id. It records whether a flag, the environment or the configuration file set it.
type nodeIDFlag struct{ c *clusterSettings }

func (f nodeIDFlag) String() string {
	if !f.c.nodeIDSet {
		return ""
	}
	return strconv.Itoa(int(f.c.NodeID))
}

// Type names the flag's value in --help.
func (nodeIDFlag) Type() string { return "int32" }

// Set parses the id.
func (f nodeIDFlag) Set(s string) error {
	id, err := strconv.ParseInt(s, 0, 32)
	f.c.NodeID, f.c.nodeIDSet = int32(id), true
	return err
}
