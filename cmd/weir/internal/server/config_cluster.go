package server

import (
	"errors"
	"fmt"
	"math"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/gossip/listgossip"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/rpc"
)

// clusterSettings are the settings of a cluster node. Most of them apply only if ClusterListen is set.
type clusterSettings struct {
	optionalSteps

	Roles            []string
	NodeID           int32
	nodeIDSet        bool   // otherwise NodeID is the default
	MaxLevel         uint32 // applies to a standalone server too; 0 = the newest
	ClusterListen    string // address for other nodes; "" = a standalone server
	ClusterAdvertise string // host:port given to other nodes; "" = ClusterListen
	Join             []string
	Form             bool
	forming          formSettings
	Rack             string
	Lease            time.Duration
	GossipListen     string // "" = no gossip; see gossipAuto
	GossipAdvertise  string // "" = derived from GossipListen or ClusterAdvertise
	GossipKey        string
	gossipKeyFile    string
	Volumes          string        // directory that the brokers of this machine share; "" = below Data
	VolumesExec      string        // program that attaches and detaches volumes; "" = Volumes
	VolumesTimeout   time.Duration // for one call of that program, or of EBS
	NoticeFile       string        // the node drains and exits when this file appears; "" = none
	Drain            time.Duration // how long the broker may drain after SIGTERM
	NoticeDrain      time.Duration // how long it may drain after a termination notice
	drainDelay       drainDelayFlag
}

const (
	roleBroker     = "broker"
	roleController = "controller"
	listType       = "stringSlice" // what pflag calls a list
	leaseDefault   = 3 * time.Second
	leaseMin       = 500 * time.Millisecond
	leaseMax       = time.Minute
)

var bothRoles = []string{roleController, roleBroker}

func (c *clusterSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&c.ClusterListen, "cluster-listen", "",
		"listen address for other nodes; omit it to run a standalone server")
	f.StringVar(&c.ClusterAdvertise, "cluster-advertise", "",
		"host:port advertised to other nodes (default: the cluster-listen address)")
	f.StringSliceVar(&c.Roles, "roles", bothRoles, "roles of this node in the cluster")
	c.NodeID = 1
	f.Var(nodeIDFlag{c}, "node-id", "node id, unique in the cluster; fixed at first start "+
		"(default: 1 if that is free, otherwise assigned by the cluster)")
	f.Uint32Var(&c.MaxLevel, "max-feature-level", 0, "hold the feature level at or below this value, so that an older "+
		"release can still read the data (default: the newest level)")
	f.StringSliceVar(&c.Join, "join", nil,
		"cluster or gossip addresses of any members, or DNS names that resolve to some: host[:port],…")
	f.BoolVar(&c.Form, "form", false,
		"bootstrap a new cluster at first start unless a --join node has one; set on one node only")
	f.StringVar(&c.Rack, "rack", "", "rack or availability zone, used to place partitions and to choose zonal stores")
	f.DurationVar(&c.Lease, "lease", leaseDefault,
		"how long an unresponsive broker keeps its partitions; must match on all nodes")
	f.StringVar(&c.GossipListen, "gossip-listen", gossipAuto,
		`ip:port for gossip (UDP and TCP); auto is a free port on the cluster-listen host; "" disables it`)
	f.StringVar(&c.GossipAdvertise, "gossip-advertise", "",
		"host:port of gossip advertised to other nodes (default: the gossip-listen ip, or the cluster-advertise host)")
	f.StringVar(&c.GossipKey, "gossip-key", "",
		"gossip encryption key: 16, 24 or 32 bytes in base64; must match on all nodes")
	f.StringVar(&c.gossipKeyFile, "gossip-key-file", "", "FILE with the --gossip-key, which keeps it out of ps")
	f.StringVar(&c.Volumes, "volumes", "",
		"WAL directory shared by all brokers on this machine (default: volumes under --data)")
	f.StringVar(&c.VolumesExec, "volumes-exec", "",
		"PROGRAM that creates, attaches, detaches and deletes WAL volumes; replaces --volumes")
	f.DurationVar(&c.VolumesTimeout, "volumes-timeout", 3*time.Minute,
		"timeout after which a --volumes-exec or --volumes-ebs call is retried; set it on controllers too")
	f.StringVar(&c.NoticeFile, "notice-file", "", "termination notice FILE: when it appears, the node drains and exits")
	f.DurationVar(&c.Drain, "drain", 30*time.Second, "time allowed for moving partitions to other brokers after SIGTERM")
	f.Var(&c.drainDelay, "drain-delay", "how long a stopping broker still accepts clients, so that a load balancer can "+
		"notice (default: 10s with a listener for another protocol than Kafka, otherwise 0)")
	f.DurationVar(&c.NoticeDrain, "notice-drain", 100*time.Second, "time allowed for draining after a termination notice")
}

func (c *clusterSettings) validate(s *serverConfig) error {
	// This is checked for a standalone server too, because a data directory keeps the id of its first start.
	if c.NodeID < 0 || c.NodeID == math.MaxInt32 {
		return fmt.Errorf("--node-id %d: must be between 0 and %d", c.NodeID, math.MaxInt32-1)
	}
	if c.MaxLevel != 0 && metadata.Level(c.MaxLevel) < metadata.LevelMinimum {
		return fmt.Errorf("--max-feature-level %d: this version runs only at level %d or above; remove the setting, or "+
			"stay on the previous version", c.MaxLevel, metadata.LevelMinimum)
	}
	if metadata.Level(c.MaxLevel) > metadata.LevelNewest {
		return fmt.Errorf("--max-feature-level %d: the newest level is %d", c.MaxLevel, metadata.LevelNewest)
	}
	if c.ClusterListen == "" {
		return c.alone(s.zonal.file != "")
	}
	if c.ClusterAdvertise == "" {
		c.ClusterAdvertise = c.ClusterListen
	}
	c.Join = withDefaultPorts(c.Join, c.ClusterAdvertise)
	if err := c.checkAddresses(); err != nil {
		return err
	}
	for _, role := range c.Roles {
		if role != roleBroker && role != roleController {
			return fmt.Errorf("--roles %s: unknown role %q; the roles are %s and %s",
				strings.Join(c.Roles, ","), role, roleController, roleBroker)
		}
	}
	controls := slices.Contains(c.Roles, roleController)
	switch {
	case len(c.Roles) == 0:
		return fmt.Errorf("--roles is empty; specify %s, %s or both", roleController, roleBroker)
	case c.Form && !controls:
		return errors.New("--form requires the controller role")
	case len(c.Join) == 0 && !controls:
		return errors.New("--join is empty; a broker-only node needs the address of any member")
	case s.elastic.instance != "" && controls:
		return errors.New("--instance-id requires --roles broker, because the autoscaler may remove the node")
	case s.elastic.instance != "" && c.nodeIDSet:
		return errors.New("--instance-id and --node-id exclude each other; the cluster assigns the id of a fleet instance")
	case c.GossipListen == "" && c.GossipAdvertise != "":
		return errors.New(`--gossip-advertise is set, but --gossip-listen "" disables gossip`)
	case c.Drain <= 0 || c.NoticeDrain <= 0:
		return errors.New("--drain and --notice-drain must be positive")
	case c.drainDelay.value < 0 || c.drainDelay.value > min(c.Drain, c.NoticeDrain)/2:
		return fmt.Errorf("--drain-delay %s: must be between 0 and half of --drain and --notice-drain, which include it",
			c.drainDelay.value)
	case c.Lease < leaseMin || c.Lease > leaseMax:
		return fmt.Errorf("--lease %s: must be between %s and %s", c.Lease, leaseMin, leaseMax)
	case c.Volumes != "" && c.VolumesExec != "":
		return errors.New(
			"--volumes and --volumes-exec are mutually exclusive: use either a shared directory or a volume program")
	case c.VolumesTimeout < time.Second:
		return fmt.Errorf("--volumes-timeout %s: must be at least 1s", c.VolumesTimeout)
	case s.ObjStore == "":
		return fmt.Errorf("--objstore-config is empty, but all nodes of a cluster must share one object store; on a single "+
			"machine, use `type: FILESYSTEM` with a shared directory (to keep the data of a standalone server: %s)",
			filepath.Join(s.Data, "store"))
	}
	return c.loadGossipKey()
}

// loadGossipKey reads --gossip-key-file into GossipKey, and checks the key.
func (c *clusterSettings) loadGossipKey() (err error) {
	flag := "gossip-key"
	if c.gossipKeyFile != "" {
		if c.GossipKey != "" {
			return errors.New("--gossip-key and --gossip-key-file are mutually exclusive")
		}
		flag = "gossip-key-file"
		if c.GossipKey, err = cli.ReadSecret(flag, c.gossipKeyFile); err != nil {
			return err
		}
	}
	if c.GossipKey != "" {
		if _, err := listgossip.ParseKey(c.GossipKey); err != nil {
			return fmt.Errorf("--%s: %w", flag, err)
		}
	}
	return nil
}

// alone validates a standalone server. It refuses the cluster settings, which would silently have no effect there.
// With zonal stores --rack has an effect: it says which store is nearest.
func (c *clusterSettings) alone(hasZonalStores bool) error {
	for _, s := range []struct {
		name string
		set  bool
	}{
		{"cluster-advertise", c.ClusterAdvertise != ""}, {"join", len(c.Join) > 0}, {"form", c.Form},
		{"gossip-listen", c.GossipListen != "" && c.GossipListen != gossipAuto},
		{"gossip-advertise", c.GossipAdvertise != ""}, {"volumes", c.Volumes != ""},
		{"volumes-exec", c.VolumesExec != ""}, {"rack", c.Rack != "" && !hasZonalStores}, {"gossip-key", c.GossipKey != ""},
		{"gossip-key-file", c.gossipKeyFile != ""}, {"drain-delay", c.drainDelay.value != 0},
		{"lease", c.Lease != leaseDefault}, {"roles", !slices.Equal(c.Roles, bothRoles)},
	} {
		if s.set {
			return fmt.Errorf("--%s applies only in cluster mode; also set --cluster-listen", s.name)
		}
	}
	return nil
}

func (c *clusterSettings) checkAddresses() error {
	type named struct{ name, addr string }
	list := []named{{"cluster-listen", c.ClusterListen}, {"cluster-advertise", c.ClusterAdvertise}}
	for _, a := range c.Join {
		list = append(list, named{"join", a})
	}
	if c.GossipListen != "" && c.GossipListen != gossipAuto {
		list = append(list, named{"gossip-listen", c.GossipListen})
	}
	if c.GossipAdvertise != "" {
		list = append(list, named{"gossip-advertise", c.GossipAdvertise})
	}
	for _, a := range list {
		port, err := splitAddr(a.addr)
		if err != nil {
			return fmt.Errorf("--%s %q: %w", a.name, a.addr, err)
		}
		// Port 0 is allowed only for gossip, and for a --cluster-listen that is advertised under another address.
		if port == 0 && a.name != "gossip-listen" && (a.name != "cluster-listen" || c.ClusterAdvertise == a.addr) {
			return fmt.Errorf("--%s %q: other nodes need a fixed port", a.name, a.addr)
		}
		if host, _, _ := net.SplitHostPort(a.addr); strings.HasSuffix(a.name, "-advertise") && unspecified(host) {
			return fmt.Errorf("--%s: other nodes cannot connect to %q; use a host or address they can reach", a.name, a.addr)
		}
	}
	return nil
}

// volumes is the directory of the WALs of a cluster's brokers.
func (c *serverConfig) volumes() string {
	if c.Volumes == "" {
		return filepath.Join(c.Data, "volumes")
	}
	return c.Volumes
}

// provide gives the broker the program of --volumes-exec, if that is set, as its provider of volumes. It also sets how
// long the controllers wait for the recovery of a WAL.
func (c *clusterSettings) provide(h *oshost.Host, _ *serverConfig, cfg *node.Config) (err error) {
	if c.VolumesExec != "" {
		cfg.Volumes, err = h.ExecVolumes(oshost.ExecConfig{Script: c.VolumesExec, Timeout: c.VolumesTimeout})
		if err != nil {
			return fmt.Errorf("--volumes-exec: %w", err)
		}
	}
	// A recoverer may spend a third of --volumes-timeout on the detach and another on the attach.
	cfg.Drive.RecoverDeadline = max(2*time.Minute, c.VolumesTimeout/3*2)
	return nil
}

func (c *clusterSettings) configure(_ *serverConfig, cfg *node.Config) error {
	c.cluster(cfg)
	return nil
}

// cluster copies the cluster settings into cfg. A standalone server gets only the node id and the feature level.
func (c *clusterSettings) cluster(cfg *node.Config) {
	cfg.NodeID, cfg.MaxLevel = c.NodeID, metadata.Level(c.MaxLevel)
	if c.ClusterListen == "" {
		return
	}
	cfg.ClusterListen, cfg.ClusterAdvertise = c.ClusterListen, c.ClusterAdvertise
	dns := resolver(oshost.LookupHost)
	cfg.NodeIDIsDefault, cfg.Resolve, cfg.GossipMembers = !c.nodeIDSet, dns.lookup, gossipMembers(c.GossipKey)
	cfg.GossipKey, cfg.Gossip = c.GossipKey, dns.startGossip
	c.gossipAddresses(cfg)
	cfg.Join, cfg.Form, cfg.Rack, cfg.Lease = c.Join, c.Form, c.Rack, c.Lease
	cfg.StopDrain = c.Drain
	for _, role := range c.Roles {
		switch role {
		case roleBroker:
			cfg.Roles |= rpc.RoleBroker
		case roleController:
			cfg.Roles |= rpc.RoleController
		}
	}
}
