package server

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/controller/gossip"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore/filestore"
)

// joinConfig returns the cluster part of the node configuration for a command line.
func joinConfig(t *testing.T, file, args string) (node.Config, error) {
	t.Helper()
	c, err := settings(t, file, strings.Fields("--objstore-config store.yaml "+args)...)
	cfg := node.Default(memoryMin)
	c.cluster(&cfg)
	return cfg, err
}

func TestGossipAddresses(t *testing.T) {
	const wide = "--cluster-listen 0.0.0.0:9192 --cluster-advertise n1.test:9192 "
	for _, c := range []struct {
		args, listen, advertise string
		optional                bool
	}{
		{"", "", "", false},
		{"--cluster-listen 127.0.0.1:9192", "127.0.0.1:0", "127.0.0.1:0", true},
		{"--cluster-listen [::1]:9192", "[::1]:0", "[::1]:0", true},
		{wide, "0.0.0.0:0", "n1.test:0", true},
		{wide + "--gossip-listen=", "", "", false},
		{wide + "--gossip-listen 0.0.0.0:7946", "0.0.0.0:7946", "n1.test:0", false},
		{wide + "--gossip-listen 127.0.0.2:7946", "127.0.0.2:7946", "", false},
		{wide + "--gossip-advertise g.test:7000", "0.0.0.0:7000", "g.test:7000", false},
		{wide + "--gossip-listen :7946 --gossip-advertise g.test:7000", ":7946", "g.test:7000", false},
	} {
		cfg, err := joinConfig(t, "", c.args)
		require.NoError(t, err, c.args)
		require.Equal(t, c.listen, cfg.GossipListen, c.args)
		require.Equal(t, c.advertise, cfg.GossipAdvertise, c.args)
		require.Equal(t, c.optional, cfg.GossipOptional, c.args)
	}
}

func TestBadJoinSettings(t *testing.T) {
	const base = "--cluster-listen 127.0.0.1:9192 --join a.test "
	for args, want := range map[string]string{
		"--gossip-advertise g.test:1":                         "applies only in cluster mode",
		base + "--gossip-advertise g.test":                    "expected host:port",
		base + "--gossip-advertise 0.0.0.0:1":                 "--gossip-advertise: other nodes cannot connect",
		base + "--gossip-advertise g.test:1 --gossip-listen=": "disables gossip",
		base + "--join 9192":                                  `--join "9192": expected host:port`,
		base + "--instance-id i-1":                            "requires --roles broker",
		base + "--instance-id i-1 --roles broker --node-id 4": "exclude each other",
		base + "--node-id one":                                "--node-id",
	} {
		_, err := joinConfig(t, "", args)
		require.ErrorContains(t, err, want, args)
	}
}

func TestJoinWithoutAPort(t *testing.T) {
	require.Equal(t, []string{"a.test:9192", "b.test:1", "[::1]:9192", "[::2]:9192"},
		withDefaultPorts([]string{"a.test", "b.test:1", "::1", "[::2]"}, "self:9192"))
	require.Equal(t, []string{"127.0.0.1:7000", "127.0.0.1:9192"}, withDefaultPorts([]string{"127.0.0.1"}, "self:7000"))
}

func TestNodeIDIsADefaultUnlessAnySourceSetsIt(t *testing.T) {
	isDefault := func(file, args string) bool {
		cfg, err := joinConfig(t, file, "--cluster-listen 127.0.0.1:9192 "+args)
		require.NoError(t, err)
		require.EqualValues(t, 1, cfg.NodeID)
		return cfg.NodeIDIsDefault
	}
	require.True(t, isDefault("", ""))
	require.False(t, isDefault("", "--node-id 1"))
	require.False(t, isDefault("node-id: 1", ""))
	t.Setenv("WEIR_NODE_ID", "1")
	require.False(t, isDefault("", ""))
}

// joinRig runs nodes in this process, with real sockets and memberlist on loopback.
type joinRig struct {
	t   *testing.T
	dir string
}

type joinedNode struct {
	*node.Node
	cluster, gossip string
}

// stubDNS knows one name.
func stubDNS(_ context.Context, name string) ([]string, error) {
	if name != "weir.test" {
		return nil, errors.New("no such host")
	}
	return []string{"::1", "127.0.0.1"}, nil
}

func (r joinRig) start(name, args string) joinedNode {
	t := r.t
	n := joinedNode{cluster: clitest.FreeAddr(t)}
	cfg, err := joinConfig(t, "", "--cluster-listen "+n.cluster+" "+args)
	require.NoError(t, err)
	cfg.Listen, cfg.WALCapacity, cfg.MetaBytes = "127.0.0.1:0", clitest.RingBytes, clitest.RingBytes
	cfg.Resolve = resolver(stubDNS).lookup
	cfg.Gossip = func(sc *host.Scope, h host.Host, g node.GossipConfig) (gossip.Membership, error) {
		m, err := resolver(stubDNS).startGossip(sc, h, g)
		if err == nil {
			n.gossip = m.Addr()
		}
		return m, err
	}
	h := clitest.Host(t, filepath.Join(r.dir, name), filepath.Join(r.dir, "volumes"))
	bucket, err := clitest.Host(t, r.dir, "").Disk().Volume(nil, "store")
	require.NoError(t, err)
	cfg.Store, err = filestore.New(h, bucket, "objects", "test")
	require.NoError(t, err)
	sc, cancel := h.Root().Child(h.Now().Add(time.Minute))
	defer cancel()
	n.Node, err = node.Start(sc, h, cfg)
	require.NoError(t, err)
	return n
}

func TestBrokerJoinsThroughGossipAndGetsAnID(t *testing.T) {
	r := joinRig{t, t.TempDir()}
	const common = "--lease 1m --gossip-key MDEyMzQ1Njc4OWFiY2RlZg== "
	founder := r.start("founder", common+"--form --roles controller")
	first := r.start("first", common+"--roles broker --join "+founder.gossip)
	second := r.start("second", common+"--roles broker --join "+first.gossip)
	require.Equal(t, []int32{1, 1000, 1001}, []int32{founder.ID(), first.ID(), second.ID()})
	require.Eventually(t, func() bool {
		seen, _ := second.Gossip()
		return len(seen.Members) == 3
	}, time.Minute, 10*time.Millisecond)
}

func TestDefaultGossipThatFailsDoesNotStopTheNode(t *testing.T) {
	n := joinRig{t, t.TempDir()}.start("n", "--form --roles controller --rack "+strings.Repeat("r", gossip.TextMax+1))
	_, running := n.Gossip()
	require.False(t, running)
}

func TestResolver(t *testing.T) {
	dns := resolver(stubDNS)
	all, err := dns.resolve(t.Context(), "weir.test:7")
	require.NoError(t, err)
	require.Equal(t, []string{"[::1]:7", "127.0.0.1:7"}, all)
	one, err := dns.resolveOne(t.Context(), "weir.test:7")
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1:7", one)
	_, err = dns.resolveOne(t.Context(), "other.test:7")
	require.ErrorContains(t, err, "no such host")
}

func TestGossipAdvertisesNoLoopbackAddressForTheMachinesName(t *testing.T) {
	for _, c := range []struct {
		advertise, resolved, listen string
		want                        bool
	}{
		{"a.example:0", "127.0.1.1:0", "0.0.0.0:9292", true},
		{"a.example:0", "192.0.2.1:0", "0.0.0.0:9292", false},
		{"a.example:0", "127.0.1.1:0", "127.0.1.1:9292", false},
		{"a.example:9292", "127.0.1.1:9292", "0.0.0.0:9292", false},
		{"localhost:0", "127.0.0.1:0", ":9292", false},
		{"127.0.0.1:0", "127.0.0.1:0", ":9292", false},
	} {
		require.Equal(t, c.want, isOwnNameOnLoopback(c.advertise, c.resolved, c.listen), c)
	}
}
