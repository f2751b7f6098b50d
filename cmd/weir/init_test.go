package main

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/security/tlsnet"
)

// freeNodeAddr returns a loopback address for weir init, whose cluster, gossip and HTTP ports are free too.
func freeNodeAddr(t *testing.T) string {
	for {
		addr := clitest.FreeAddr(t)
		port := netip.MustParseAddrPort(addr).Port()
		taken := func(offset int) bool {
			l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", int(port)+offset))
			return err != nil || launch.ReservePort(l) != nil
		}
		if !slices.ContainsFunc([]int{100, 200, 552}, taken) {
			return addr
		}
	}
}

// startInitNodes moves each node's directory elsewhere, and starts the node from yet another directory.
func startInitNodes(t *testing.T, count int) (servers []*launch.Server) {
	self, err := os.Executable()
	require.NoError(t, err)
	for id := 1; id <= count; id++ {
		dir := filepath.Join(t.TempDir(), "node")
		require.NoError(t, os.Rename(fmt.Sprint("weir-cluster/node-", id), dir))
		server := &launch.Server{}
		require.NoError(t, server.Launch(&exec.Cmd{
			Path: self, Args: []string{"weir", "server", "--config", filepath.Join(dir, "weir.yaml")}, Dir: t.TempDir(),
			Env: []string{"WEIR_WAL_SIZE=64MiB", "WEIR_METADATA_SIZE=64MiB"},
		}))
		t.Cleanup(server.Kill)
		servers = append(servers, server)
	}
	for _, s := range servers {
		ready := func() bool { return strings.Contains(s.Output.All(), launch.WeirReady) }
		require.NoError(t, s.Await(t.Context(), 3*time.Minute, ready), &s.Output)
	}
	return servers
}

func TestInitWritesAClusterThatOnlyItsProfileCanUse(t *testing.T) {
	clitest.InNewDirectory(t)
	c := newCLI(t)
	addrs := []string{freeNodeAddr(t), freeNodeAddr(t), freeNodeAddr(t)}
	printed := c.Run("init " + strings.Join(addrs, " "))
	servers := startInitNodes(t, len(addrs))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		status, err := c.Try("", "cluster", "status")
		require.NoError(t, err)
		require.Equal(t, 2, strings.Count(status, " voter "), status)
	}, time.Minute, 100*time.Millisecond)

	c.Write("hello\n", "produce", "greetings")
	require.Equal(t, "hello\n", c.Run("consume greetings -e -b "+addrs[2]))
	for _, line := range []string{"broker list", "recover", "cost --duration 100ms", "tenant list", "acl list"} {
		c.Run(line)
	}
	require.NotContains(t, c.Run("broker list"), "unknown", "each broker tells its pending uploads")

	c.Write("secret\n", "user", "set", "alice")
	c.Fails("topic list --user alice", "needs a password")
	require.NoError(t, os.WriteFile("alice", []byte("secret"), 0o600))
	c.Fails("topic create t --user alice --password-file alice", "AUTHORIZATION_FAILED")
	c.Fails("topic list --password-file alice", "the profile weir-cluster/client/profile.yaml is in use")
	stranger := "topic list --profile none -b " + addrs[0]
	c.Fails(stranger, "connect to the broker")
	c.Fails(stranger+" --tls-ca weir-cluster/client/ca.crt", "connect to the broker")
	clusterAddr := clitest.Submatches(`cluster-listen (\S+),`, servers[0].Output.All())[0]
	c.Fails("broker list --profile none --cluster "+clusterAddr, "TLS")
	requireHTTPRefuses(t, clitest.Submatches(`Console: (\S+)/login`, printed)[0]+"/metrics")

	for _, name := range []string{"admin.password", "http.token", "gossip.key", "access.key"} {
		secret, err := cli.ReadSecret(name, filepath.Join("weir-cluster/ca", name))
		require.NoError(t, err)
		require.NotContains(t, printed+servers[0].Output.All(), secret)
	}

	require.NoError(t, servers[0].Signal(syscall.SIGSTOP)) // like a machine that is down, it refuses no connection
	for _, command := range []string{"broker", "topic"} {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			_, err := c.Try("", command, "list")
			require.NoError(t, err, "the profile lists two more nodes")
		}, 2*time.Minute, 100*time.Millisecond)
	}
}

func requireHTTPRefuses(t *testing.T, url string) {
	credentials, err := tlsnet.Load(tlsnet.Files{CA: "weir-cluster/client/ca.crt"}, nil)
	require.NoError(t, err)
	transport := &http.Transport{TLSClientConfig: credentials.ClientConfig(), DisableKeepAlives: true}
	resp, err := (&http.Client{Transport: transport}).Get(url)
	require.NoError(t, err)
	require.NoError(t, resp.Body.Close())
	require.Equal(t, http.StatusUnauthorized, resp.StatusCode)
}

func TestAProfileStaysWithItsCluster(t *testing.T) {
	other := clitest.StartNode(t, func(*node.Config) {}).Advertised()
	clitest.InNewDirectory(t)
	c := newCLI(t)
	own, absent := freeNodeAddr(t), clitest.FreeAddr(t)
	c.Run("init " + own)
	c.Fails("topic list", own)
	c.Fails("cluster status", "profile.yaml is in use")
	c.Fails("cost", "profile.yaml is in use")
	c.Run("topic list -b " + other) // the profile's TLS or login would fail there
	for _, line := range []string{"topic list -b ", "broker list --cluster ", "cost --http ", "cost --cluster "} {
		c.Fails(line+absent, "is not in use, because it does not list "+absent)
	}

	require.NoError(t, os.Mkdir("weir-data", 0o700))
	c.Fails("recover", "both a profile")
	t.Setenv("WEIR_BROKER", other)
	c.Run("topic list")
	c.Fails("topic list --profile weir-cluster", "the environment or a driver file names "+other)
	c.Fails("topic list --profile weir-cluster -b "+absent, "profile.yaml is in use")
	require.NoError(t, os.WriteFile("weir-cluster/client/profile.yaml", []byte("borker: a:1"), 0o600))
	c.Fails("topic list", "--profile none ignores it")
	c.Run("topic list --profile none")
}
