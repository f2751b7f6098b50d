package server

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/gossip"
	"github.com/weirmq/weir/controller/gossip/listgossip"
	"github.com/weirmq/weir/internal/host"
)

const (
	// gossipAuto is the default of --gossip-listen: the host of --cluster-listen and a free port. A fixed port could be
	// one that another node on the machine is about to use.
	gossipAuto = "auto"
	// gossipLookup bounds the DNS lookups of one attempt to start gossip.
	gossipLookup = 2 * time.Second
	// gossipReferrals is how many members' addresses a joining node takes from gossip.
	gossipReferrals = 16
)

// gossipAddresses fills in where a node's gossip listens and what it advertises. Hosts may be names.
func (c *clusterSettings) gossipAddresses(cfg *node.Config) {
	cfg.GossipListen, cfg.GossipAdvertise = c.GossipListen, c.GossipAdvertise
	listenHost, _, _ := net.SplitHostPort(c.GossipListen)
	if c.GossipListen == gossipAuto {
		listenHost, _, _ = net.SplitHostPort(c.ClusterListen)
		_, port, _ := net.SplitHostPort(c.GossipAdvertise)
		cfg.GossipListen, cfg.GossipOptional = net.JoinHostPort(listenHost, cmp.Or(port, "0")), c.GossipAdvertise == ""
	}
	// Without --gossip-advertise or a specific listen address, advertise the host of --cluster-advertise. Port 0 stands
	// for the port that gossip binds.
	if c.GossipAdvertise == "" && (c.GossipListen == gossipAuto || c.GossipListen != "" && unspecified(listenHost)) {
		advertised, _, _ := net.SplitHostPort(c.ClusterAdvertise)
		cfg.GossipAdvertise = net.JoinHostPort(advertised, "0")
	}
}

func unspecified(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// startGossip gossips over memberlist.
func (r resolver) startGossip(sc *host.Scope, h host.Host, cfg node.GossipConfig) (gossip.Membership, error) {
	ctx, cancel := context.WithTimeout(sc, gossipLookup)
	defer cancel()
	listen, err := r.resolveOne(ctx, cfg.Listen)
	if err != nil {
		return nil, err
	}
	advertise, err := r.resolveOne(ctx, cfg.Advertise)
	if err == nil && isOwnNameOnLoopback(cfg.Advertise, advertise, listen) {
		advertise = "" // a private address of this machine
	}
	if _, port, _ := net.SplitHostPort(cfg.Advertise); err != nil && port == "0" && !cfg.Optional {
		// The name came from --cluster-advertise, which only other nodes have to resolve.
		h.Log().Warn("gossip advertises a private address of this machine; set --gossip-advertise", "error", err)
	} else if err != nil {
		return nil, err
	}
	cfg.Self.Name = fmt.Sprint("node ", cfg.Self.Node)
	return listgossip.Start(sc, h, listgossip.Config{
		Self: cfg.Self, Listen: listen, Advertise: advertise, Key: cfg.Key, Label: cfg.Label, Quiet: cfg.Optional,
	})
}

// isOwnNameOnLoopback reports whether a node that listens on all interfaces has resolved the name in its
// --cluster-advertise to a loopback address, as happens with Debian's /etc/hosts. If the node advertised that address,
// other nodes would probe themselves.
func isOwnNameOnLoopback(advertise, resolved, listen string) bool {
	name, port, _ := net.SplitHostPort(advertise)
	ip, _, _ := net.SplitHostPort(resolved)
	listenHost, _, _ := net.SplitHostPort(listen)
	return port == "0" && unspecified(listenHost) && name != ip && name != "localhost" && net.ParseIP(ip).IsLoopback()
}

// resolveOne replaces a name in addr by one of its addresses. Like net.Listen, it prefers IPv4.
func (r resolver) resolveOne(ctx context.Context, addr string) (string, error) {
	if name, _, _ := net.SplitHostPort(addr); name == "" {
		return addr, nil
	}
	list, err := r.resolve(ctx, addr)
	if err != nil {
		return "", err
	}
	return list[max(0, slices.IndexFunc(list, func(a string) bool {
		parsed, _ := netip.ParseAddrPort(a)
		return parsed.Addr().Is4()
	}))], nil
}

// gossipMembers returns a lookup of the cluster addresses behind a gossip address, controllers first.
func gossipMembers(key string) node.Lookup {
	return func(sc *host.Scope, addr string) ([]string, error) {
		reports, err := listgossip.Peek(sc, addr, key)
		slices.SortStableFunc(reports, func(a, b gossip.Report) int {
			return cmp.Compare(b.Roles&gossip.RoleController, a.Roles&gossip.RoleController)
		})
		var list []string
		for _, r := range reports[:min(len(reports), gossipReferrals)] {
			list = append(list, r.Cluster)
		}
		return list, err
	}
}
