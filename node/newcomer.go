package node

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/store/bucket"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/rpc"
)

// ErrFormerMember is returned when a node with an empty data directory would create a cluster in place of the one that
// it belonged to. Nothing was written.
var ErrFormerMember = errors.New("node: the data directory is empty, but the object store holds a cluster that lists " +
	"this node's address")

// formerClusters are the clusters in the object store that a node with an empty data directory may have belonged to,
// because they list one of its addresses. The node must not form a new cluster in their place (rule 57).
type formerClusters struct {
	ids   []metadata.UUID
	peers []string // the cluster addresses of their other nodes
}

// findFormerClusters looks for the clusters that list one of the node's addresses, or one that it is told to join.
// Node ids prove nothing, because every cluster has a node 1.
func findFormerClusters(sc *host.Scope, n *Node) (former formerClusters, err error) {
	if n.cfg.Store == nil { // the embedded store serves no other node
		return former, nil
	}
	if err := n.openStore(sc); err != nil {
		return former, err
	}
	addresses := clusterAddresses(sc, n)
	g := &storeGuard{n: n, peers: n.cfg.ClusterListen != ""}
	err = g.retry(sc, func() (err error) {
		former, err = readFormerClusters(sc, n.bucket(), &n.cfg, addresses)
		return err
	})
	return former, err
}

func readFormerClusters(sc *host.Scope, b bucket.Bucket, cfg *Config, addresses []string) (formerClusters, error) {
	var former formerClusters
	ids, err := bucket.Clusters(sc, b.Store)
	if err != nil {
		return former, err
	}
	ownAddress := func(addr string) bool { return slices.Contains(addresses, addr) }
	for _, b.Cluster = range ids {
		if slices.Contains(cfg.IgnoreClusters, b.Cluster) {
			continue
		}
		roster, err := b.Roster(sc)
		if err != nil {
			return former, err
		}
		if slices.ContainsFunc(roster.Addresses, ownAddress) || slices.ContainsFunc(roster.Endpoints, cfg.advertises) {
			former.ids = append(former.ids, b.Cluster)
			former.peers = union(former.peers, roster.Addresses...)
		}
	}
	former.peers = slices.DeleteFunc(former.peers, func(addr string) bool { return addr == cfg.clusterAddr() })
	return former, nil
}

// clusterAddresses returns the node's own cluster address, its --join entries and what they resolve to.
func clusterAddresses(sc *host.Scope, n *Node) []string {
	list := union(n.cfg.others(), n.cfg.clusterAddr())
	if n.cfg.Resolve == nil {
		return list
	}
	sc, cancel := sc.Child(n.h.Now().Add(lookupTimeout))
	defer cancel()
	for _, addr := range slices.Clone(list) {
		resolved, _ := n.cfg.Resolve(sc, addr) // the names of stopped nodes may not resolve
		list = union(list, resolved...)
	}
	return list
}

// advertises reports whether clients that connect to e would reach this node's first listener.
func (c *Config) advertises(e metadata.Endpoint) bool {
	colon := strings.LastIndexByte(c.Listen, ':')
	if colon < 0 || c.roles()&rpc.RoleBroker == 0 {
		return false
	}
	name, port := strings.Trim(c.Listen[:colon], "[]"), c.Listen[colon+1:]
	if c.AdvertisePort != 0 {
		port = strconv.Itoa(int(c.AdvertisePort))
	}
	return e.Host == cmp.Or(c.AdvertiseHost, name) && strconv.Itoa(int(e.Port)) == port
}

func (f formerClusters) String() string {
	names := make([]string, len(f.ids))
	for i, id := range f.ids {
		names[i] = id.Base64()
	}
	return strings.Join(names, ",")
}

// advice tells the operator how to proceed, with the safest option first.
func (f formerClusters) advice() string {
	return fmt.Sprintf("Check that --data is the right directory and that its volume is mounted. If this node lost its "+
		"disk, start the other nodes with their data and join them with --cluster-listen and --join. Only if most "+
		"controllers lost their data, stop every node and run weir restore. To create a separate, empty cluster and "+
		"leave this one untouched, add --ignore-cluster=%s", f)
}

// warn says why a node that was told to form a cluster waits instead.
func (f formerClusters) warn(h host.Host) {
	if len(f.ids) > 0 {
		h.Log().Warn("not forming a cluster, because the object store holds one that lists this node; waiting for its "+
			"controllers", "cluster", f.String(), "advice", f.advice())
	}
}

func (f formerClusters) refusal() error {
	return fmt.Errorf("%w (cluster %s). %s", ErrFormerMember, f, f.advice())
}

// refuseFormerMember keeps a standalone server with an empty data directory from answering the clients of an existing
// cluster. That could happen if the server had been converted to a cluster node and then lost its disk.
func (n standaloneMode) refuseFormerMember(sc *host.Scope) error {
	if n.known {
		return nil
	}
	if there, err := n.hasMetadataLog(sc); there || err != nil {
		return err
	}
	if err := n.refuseDisklessBucket(sc); err != nil {
		return err
	}
	former, err := findFormerClusters(sc, n.Node)
	if err == nil && len(former.ids) > 0 {
		return former.refusal()
	}
	return err
}
