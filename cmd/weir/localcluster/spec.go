package localcluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/zone"
)

// Spec says which cluster is wanted.
type Spec struct {
	Binary      string // the weir to run
	Dir         string // everything lies below it; made if it is missing
	Controllers int    // 1, 3 or 5
	Brokers     int
	Separate    bool // no node is both
	// BasePort is the Kafka port of node 1; the next ones follow, and other ports lie up to 600 above. 0 = any that
	// are free.
	BasePort int
	// Set are further settings of every node, by the names of the flags.
	Set map[string]string
	// ClientProxies puts a proxy before each Kafka address, so that links from and to Clients can be cut.
	ClientProxies bool
	// NoGossip leaves gossip out. Nothing depends on it.
	NoGossip bool
	// StoreConfig makes the file for --objstore-config of one node, given the address it shall use for the store;
	// nil means a folder that all nodes share. StoreAddr is where that store listens: each node has a proxy to it.
	// Without StoreAddr the nodes reach the store directly, as HTTPS needs, and StoreConfig is given "".
	StoreConfig func(addr string) string
	StoreAddr   string
	// Args are flags that cannot stand in a file, by node.
	Args map[int][]string
	// FleetMin and FleetMax bound the brokers that the autoscaler runs besides Brokers, which may then be 0. These have
	// no proxies. FleetMax 0 means no fleet.
	FleetMin, FleetMax int
	// Zones spreads the nodes and the fleet over this many racks, named a, b, c and so on. If Set has zone-routing, each
	// broker also takes 64 ports, from 700 above BasePort.
	Zones int
	// ZonalStores gives every node --zonal-stores with ZonalFile in Dir. If that file is missing, it is written with a
	// directory for each of the first three zones.
	ZonalStores bool
	// EndsWithOwner has Linux kill the nodes if the process that has started them dies.
	EndsWithOwner bool
}

// Node is one node of a plan. Addresses are host:port.
type Node struct {
	ID         int
	Controller bool
	Broker     bool
	Kafka      string // for clients
	Cluster    string // for other nodes: a proxy's
	HTTP       string
	Data       string // folder
	Config     string // file
	Log        string // file: what its processes print
	NoticeFile string
	Zone       string // "" without Spec.Zones
	Listeners

	kafkaBehind, clusterBehind string // where the process itself listens
	store                      string // address of its proxy to the store, "" if there is none
	gossip                     string // where it gossips, by TCP and UDP, "" if it does not
	instance                   string // id of a fleet broker, whose ID is 0; "" for other nodes
	spot                       bool
	https                      bool // its HTTP port uses TLS
	routing                    zone.PortRange
}

// Roles is "controller, broker" and so on.
func (n *Node) Roles() string {
	switch {
	case n.Controller && n.Broker:
		return "controller, broker"
	case n.Controller:
		return "controller"
	}
	return "broker"
}

const (
	nodesMax = 50
	loopback = "127.0.0.1"
)

// Ports of node i, above the base port, in order of what they are for.
const (
	portKafka = iota * 100
	portCluster
	portHTTP
	portKafkaBehind
	portClusterBehind
	portStore
	portGossip

	portsEach   = 7
	slotCluster = portCluster / 100
)

func (s *Spec) check() error {
	switch {
	case s.Controllers != 1 && s.Controllers != 3 && s.Controllers != 5:
		return fmt.Errorf("%d controllers: must be 1, 3 or 5", s.Controllers)
	case s.Brokers < 0 || s.Brokers == 0 && !s.hasFleet() || s.Brokers+s.Controllers > nodesMax:
		return fmt.Errorf("%d brokers: must be between 1 and %d", s.Brokers, nodesMax-s.Controllers)
	case s.BasePort != 0 && (s.BasePort < 1024 || s.BasePort > 65535-portsEach*100):
		return fmt.Errorf("base port %d: must be between 1024 and %d", s.BasePort, 65535-portsEach*100)
	case s.Dir == "":
		return errors.New("specify a directory for the cluster")
	}
	for name := range s.Set {
		if slices.Contains(own, name) {
			return fmt.Errorf("the setting %s is assigned per node and cannot be overridden", name)
		}
	}
	return cmp.Or(s.checkFleet(), s.checkZones(), s.checkZonalStores())
}

// own are the settings that the plan decides.
var own = []string{
	"roles", "node-id", "listen", "advertise", "http", "data", "cluster-listen", "cluster-advertise", "join", "form",
	"volumes", "notice-file", "objstore-config", "config", "gossip-listen",
}

// plan chooses roles, folders and ports.
func (s *Spec) plan() ([]*Node, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(s.Dir)
	if err != nil {
		return nil, err
	}
	count, first := max(s.Controllers, s.Brokers), 1
	if s.Separate {
		count, first = s.Controllers+s.Brokers, s.Controllers+1
	}
	var nodes []*Node
	for i := 1; i <= count; i++ {
		base := filepath.Join(dir, "node-"+strconv.Itoa(i))
		nodes = append(nodes, &Node{
			ID: i, Controller: i <= s.Controllers, Broker: i >= first && i < first+s.Brokers,
			Data: base, Config: base + ".yaml", Log: base + ".log", NoticeFile: base + ".notice",
		})
	}
	held := reservations{anyFree: s.BasePort == 0}
	defer held.release()
	if err := s.planListeners(nodes, held.take); err != nil {
		return nil, err
	}
	addrs, err := s.addresses(&held, count, founded(dir))
	if err != nil {
		return nil, err
	}
	for i, n := range nodes {
		a := addrs[i]
		n.Kafka, n.Cluster, n.HTTP, n.kafkaBehind, n.clusterBehind, n.store = a[0], a[1], a[2], a[3], a[4], a[5]
		if !s.NoGossip {
			n.gossip = a[6]
		}
		if !s.ClientProxies {
			n.kafkaBehind = n.Kafka
		}
		if s.StoreConfig == nil || s.StoreAddr == "" {
			n.store = ""
		}
	}
	return nodes, s.planZones(nodes)
}

// founded are the cluster addresses of the nodes that an earlier cluster in dir had: its members know each other by
// them.
func founded(dir string) []string {
	state, err := ReadState(dir)
	if err != nil {
		return nil
	}
	var list []string
	for _, n := range state.Nodes {
		if n.Instance == "" {
			list = append(list, n.Cluster)
		}
	}
	return list
}

// reservations holds the ports of a plan all at once, or one could be given twice.
type reservations struct {
	anyFree       bool // the plan has no base port
	chosen, named []net.Listener
}

// take returns addr, with a free port in place of 0.
func (r *reservations) take(addr string) (string, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return "", err
	}
	if r.anyFree || strings.HasSuffix(addr, ":0") {
		r.chosen = append(r.chosen, l)
	} else {
		r.named = append(r.named, l)
	}
	return l.Addr().String(), nil
}

func (r *reservations) release() {
	for _, l := range r.chosen {
		_ = launch.ReservePort(l) // if it fails, the port is merely free
	}
	for _, l := range r.named {
		_ = l.Close() // nothing came over it
	}
}

// addresses chooses portsEach addresses for each of count nodes, and sees to it that they are free.
func (s *Spec) addresses(held *reservations, count int, founded []string) ([][portsEach]string, error) {
	all := make([][portsEach]string, count)
	take := func(i, k int, addr string) (err error) {
		if all[i][k], err = held.take(addr); err != nil {
			return fmt.Errorf("%s is needed for node %d: %w; choose another base port", addr, i+1, err)
		}
		return nil
	}
	for i := range min(count, len(founded)) {
		if err := take(i, slotCluster, founded[i]); err != nil {
			return nil, err
		}
	}
	for i := range all {
		for k := range portsEach {
			port := 0
			if s.BasePort != 0 {
				port = s.BasePort + k*100 + i
			}
			if all[i][k] != "" {
				continue
			}
			if err := take(i, k, net.JoinHostPort(loopback, strconv.Itoa(port))); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// settings are those of a node's configuration file.
func (s *Spec) settings(n *Node, nodes []*Node) map[string]string {
	dir := filepath.Dir(n.Data)
	set := map[string]string{
		"memory": "256MiB", "wal-size": "256MiB", // several share one machine
	}
	maps.Copy(set, s.Set)
	n.setListeners(set, nodes[0])
	n.setZone(set)
	if s.ZonalStores {
		set[zonalSetting] = filepath.Join(dir, ZonalFile)
	}
	var roles, join []string
	if n.Controller {
		roles = append(roles, "controller")
	}
	if n.Broker {
		roles = append(roles, "broker")
	}
	for _, o := range nodes {
		if o.Controller && o != n {
			join = append(join, o.Cluster)
		}
	}
	maps.Copy(set, map[string]string{
		"roles": list(roles), "node-id": strconv.Itoa(n.ID), "listen": n.kafkaBehind, "advertise": n.Kafka,
		"http": n.HTTP, "data": n.Data, "cluster-listen": n.clusterBehind, "cluster-advertise": n.Cluster,
		"join": list(join), "volumes": filepath.Join(dir, "volumes"), "notice-file": n.NoticeFile,
		"objstore-config": s.storeFile(n), "gossip-listen": n.gossip,
	})
	if set["volumes-exec"] != "" {
		delete(set, "volumes") // a program has them
	}
	if s.hasFleet() {
		s.addFleetSettings(set, n)
	}
	if n.ID == 1 && !slices.ContainsFunc(nodes[1:], (*Node).hasIdentity) { // ports may differ from the last run's
		set["form"] = "true"
	}
	// A server refuses these if they are empty.
	for _, name := range []string{"join", "notice-file", zonalSetting} {
		if set[name] == "" || set[name] == list(nil) {
			delete(set, name)
		}
	}
	return set
}

// hasIdentity reports whether the node already belongs to a cluster.
func (n *Node) hasIdentity() bool {
	_, err := os.Stat(filepath.Join(n.Data, "node", "identity"))
	return err == nil
}

// scalar is a value as YAML reads it back. A list stands as it is.
func scalar(v string) string {
	if strings.HasPrefix(v, "[") {
		return v
	}
	return strconv.Quote(v)
}

func list(items []string) string { return "[" + strings.Join(items, ", ") + "]" }

// storeFile is the file with the object store's configuration for a node.
func (s *Spec) storeFile(n *Node) string {
	if s.StoreConfig != nil && n.instance != "" {
		return n.Data + ".store.yaml"
	}
	if s.StoreConfig != nil {
		return filepath.Join(filepath.Dir(n.Data), "store-"+strconv.Itoa(n.ID)+".yaml")
	}
	return filepath.Join(filepath.Dir(n.Data), "store.yaml")
}

// write makes the folders and files of the plan. Data that is there stays.
func (s *Spec) write(nodes []*Node) error {
	dir := filepath.Dir(nodes[0].Data)
	for _, d := range []string{dir, filepath.Join(dir, "store"), filepath.Join(dir, "volumes")} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			return err
		}
	}
	if err := s.writeZonalFile(dir); err != nil {
		return err
	}
	for _, n := range nodes {
		if err := s.writeNode(n, nodes); err != nil {
			return err
		}
	}
	return removeEarlierInstances(dir)
}

// writeNode writes the configuration files of one node.
func (s *Spec) writeNode(n *Node, nodes []*Node) error {
	dir, set := filepath.Dir(n.Data), s.settings(n, nodes)
	n.https = set["http-tls-cert"] != ""
	var b strings.Builder
	fmt.Fprintf(&b, "# Node %s of the cluster in %s: %s. Regenerated at every start.\n",
		cmp.Or(n.instance, strconv.Itoa(n.ID)), dir, n.Roles())
	for _, name := range slices.Sorted(maps.Keys(set)) {
		fmt.Fprintf(&b, "%s: %s\n", name, scalar(set[name]))
	}
	if err := os.WriteFile(n.Config, []byte(b.String()), 0o600); err != nil {
		return err
	}
	text := fmt.Sprintf("type: FILESYSTEM\nconfig:\n  directory: %s\n", filepath.Join(dir, "store"))
	if s.StoreConfig != nil {
		text = s.StoreConfig(n.store)
	} else if n.instance != "" {
		return nil // running nodes share the file
	}
	return os.WriteFile(s.storeFile(n), []byte(text), 0o600)
}
