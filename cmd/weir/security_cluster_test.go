//go:build integration

package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

// securedCluster is three nodes that share one certificate, which they also use for HTTPS.
type securedCluster struct {
	*deployment
	binary      string
	ca          *tlstest.CA
	node, admin tlsnet.Files
}

func startSecuredCluster(t *testing.T) *securedCluster {
	c := &securedCluster{deployment: &deployment{t: t, dir: t.TempDir()}, binary: buildCurrent(t)}
	c.ca = tlstest.NewCA(t, "cluster")
	c.node, c.admin = c.ca.Issue("node"), c.ca.Issue("admin")
	c.install(c.binary)
	secrets := []string{"--gossip-key", clitest.PlantedSecret, "--http-token=" + clitest.PlantedSecret}
	var err error
	c.Cluster, err = localcluster.New(localcluster.Spec{
		Binary: c.binary, Dir: c.dir, Controllers: 3, Brokers: 3, Args: map[int][]string{1: secrets, 2: secrets, 3: secrets},
		Set: map[string]string{
			"wal-size": "64MiB", "metadata-size": "64MiB", "http-tls-cert": c.node.Cert, "http-tls-key": c.node.Key,
		},
	}, t.Logf)
	require.NoError(t, err)
	c.down = sync.OnceFunc(func() { c.Down() })
	t.Cleanup(c.cleanup)
	require.NoError(t, c.StartAll(t.Context()))
	require.Eventually(t, c.allVote, upgradeTimeout, 100*time.Millisecond)
	return c
}

func (c *securedCluster) restartIn(mode string, id int) {
	args := fmt.Sprintf("--gossip-key %s --http-token=%[1]s --cluster-tls-mode %s", clitest.PlantedSecret, mode)
	require.NoError(c.t, c.restart(id, c.binary, strings.Fields(args+clitest.ClusterTLSArgs(c.node))...))
}

func (c *securedCluster) run(command string) (string, error) {
	return runWeir(append(strings.Fields(command), "--cluster", c.Nodes()[0].Cluster)...)
}

// awaitBrokers waits until so many brokers are live, and returns the node id of the controller leader.
func (c *securedCluster) awaitBrokers(want int) (leader int) {
	require.EventuallyWithT(c.t, func(t *assert.CollectT) {
		addr := c.Nodes()[c.Running()[0]-1].Cluster
		view, err := admin.LookAtCluster(cli.AdminTarget{Addr: addr, TLS: cli.ClusterTLS{Files: c.admin}})
		require.NoError(t, err)
		live := 0
		for _, n := range view.Nodes {
			if n.State == "live" {
				live++
			}
		}
		require.Equal(t, want, live)
		require.Positive(t, view.Leader)
		leader = int(view.Leader)
	}, time.Minute, 200*time.Millisecond)
	return leader
}

func TestClusterUnderMutualTLS(t *testing.T) {
	c := startSecuredCluster(t)
	finish := c.client().load()
	_, err := c.run("broker list" + clitest.ClusterTLSArgs(c.admin))
	require.ErrorContains(t, err, "check that the server has TLS enabled")
	for _, mode := range []string{"accept", "prefer", "require"} {
		for _, n := range c.Nodes() {
			c.restartIn(mode, n.ID)
		}
	}
	c.requireStrangersCannotFence()
	c.rotateCA()

	// The failover opens new connections between nodes that started with the old CA.
	leader := c.awaitBrokers(3)
	require.NoError(t, c.Kill(leader))
	c.awaitBrokers(2)
	c.restartIn("require", leader)
	c.awaitBrokers(3)
	c.requireNoSecretInOutputs()

	t.Setenv("WEIR_HTTP_TOKEN", clitest.PlantedSecret)
	t.Setenv("WEIR_CLUSTER_TLS_CERT", c.admin.Cert)
	t.Setenv("WEIR_CLUSTER_TLS_KEY", c.admin.Key)
	t.Setenv("WEIR_CLUSTER_TLS_CA", c.admin.CA)
	_, err = runWeir("cost", "--duration", "1s", "--http", c.Nodes()[0].HTTP, "--http-tls-ca", c.admin.CA)
	require.NoError(t, err)
	for _, command := range []string{"recover", "cluster explain", "cluster upgrade", "broker fence 3"} {
		_, err := c.run(command)
		require.NoError(t, err, command)
	}
	c.awaitBrokers(2)
	finish()
}

func (c *securedCluster) requireStrangersCannotFence() {
	foreign := tlstest.NewCA(c.t, "kafka clients").Issue("application")
	foreign.CA = c.ca.File
	for args, want := range map[string]string{
		"":                              "the peer uses cluster TLS",
		clitest.ClusterTLSArgs(foreign): "unknown certificate authority",
	} {
		_, err := c.run("broker fence 3" + args)
		require.ErrorContains(c.t, err, want)
		require.ErrorContains(c.t, err, "check --cluster-tls-cert")
	}
	c.awaitBrokers(3)
}

func (c *securedCluster) read(path string) string {
	data, err := os.ReadFile(path)
	require.NoError(c.t, err)
	return string(data)
}

// rotateCA replaces the CA and the certificates without a restart, in the documented order.
func (c *securedCluster) rotateCA() {
	next, old := tlstest.NewCA(c.t, "next"), c.admin
	renewed := next.Issue("renewed")
	c.admin = next.Issue("admin")
	write := func(path, text string) { require.NoError(c.t, os.WriteFile(path, []byte(text), 0o600)) }
	old.CA = clitest.SecretFile(c.t, c.read(c.ca.File)+c.read(next.File))
	eachNode := func(files tlsnet.Files, accepted bool) {
		for _, n := range c.Nodes() {
			require.Eventually(c.t, func() bool {
				_, err := admin.LookAtCluster(cli.AdminTarget{Addr: n.Cluster, TLS: cli.ClusterTLS{Files: files}})
				return accepted == (err == nil)
			}, time.Minute, 200*time.Millisecond)
		}
	}
	write(c.node.CA, c.read(old.CA))
	eachNode(tlsnet.Files{Cert: c.admin.Cert, Key: c.admin.Key, CA: old.CA}, true)
	write(c.node.Cert, c.read(renewed.Cert))
	write(c.node.Key, c.read(renewed.Key))
	eachNode(c.admin, true)
	write(c.node.CA, c.read(next.File))
	eachNode(old, false)
}

func (c *securedCluster) requireNoSecretInOutputs() {
	credentials, err := tlsnet.Load(tlsnet.Files{CA: c.admin.CA}, nil)
	require.NoError(c.t, err)
	status, err := c.run("cluster status --json" + clitest.ClusterTLSArgs(c.admin))
	require.NoError(c.t, err)
	outputs := map[string]string{"cluster status": status}
	for _, n := range c.Nodes() {
		for _, path := range []string{
			"/", "/readyz", "/metrics", "/usage", "/debug/pprof/", "/debug/pprof/cmdline",
			"/debug/pprof/goroutine?debug=2", "/debug/pprof/heap?debug=1",
		} {
			outputs[n.HTTP+path] = c.get(credentials.ClientConfig(), "https://"+n.HTTP+path)
		}
		require.Contains(c.t, outputs[n.HTTP+"/debug/pprof/cmdline"], "--gossip-key\x00REDACTED")
		outputs[n.Log] = c.read(n.Log)
	}
	for name, text := range outputs {
		require.NotContains(c.t, text, clitest.PlantedPrefix, name)
		require.NotContains(c.t, text, strings.Split(c.read(c.node.Key), "\n")[2], name)
	}
}

func (c *securedCluster) get(cfg *tls.Config, url string) string {
	req, err := http.NewRequestWithContext(c.t.Context(), http.MethodGet, url, nil)
	require.NoError(c.t, err)
	req.SetBasicAuth("operator", clitest.PlantedSecret)
	resp, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: cfg}).RoundTrip(req)
	require.NoError(c.t, err)
	body, err := io.ReadAll(resp.Body)
	require.NoError(c.t, errors.Join(err, resp.Body.Close()))
	require.NotEqual(c.t, http.StatusUnauthorized, resp.StatusCode, url)
	return string(body)
}
