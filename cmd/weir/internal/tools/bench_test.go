package tools

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/internal/bench/omb"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

const benchWorkload = `name: daily
topics: 1
partitionsPerTopic: 2
messageSize: 64
producersPerTopic: 1
subscriptionsPerTopic: 1
consumerPerSubscription: 1
producerRateList: [[6, 0, 100], [18, 0, 900]]
warmupDurationMinutes: 30
testDurationMinutes: 1440
`

// startSecureNode serves TLS and SASL, and returns a driver file that reaches it.
func startSecureNode(t *testing.T) (driver, addr string) {
	files := tlstest.NewCA(t, "clients").Issue("127.0.0.1")
	args := []string{
		"--listen", "127.0.0.1:0", "--tls-cert", files.Cert, "--tls-key", files.Key, "--sasl-mechanisms", "SCRAM-SHA-512",
		"--sasl-bootstrap-user", "admin", "--sasl-bootstrap-password-file", clitest.SecretFile(t, "hunter2"),
	}
	dir := t.TempDir()
	n := clitest.StartNode(t, func(cfg *node.Config) {
		cfg.GroupInitialDelay = 0
		require.NoError(t, server.ApplyClientSettings(clitest.Host(t, dir, dir), args, cfg))
	})
	return clitest.SecretFile(t, fmt.Sprintf(`name: secure
commonConfig: |
  bootstrap.servers=%s
  security.protocol=SASL_SSL
  ssl.truststore.type=PEM
  ssl.truststore.location=%s
  sasl.mechanism=SCRAM-SHA-512
  sasl.jaas.config=ScramLoginModule required username="admin" password="hunter2";
  send.buffer.bytes=262144
  metrics.num.samples=3
`, n.Advertised(), files.CA)), n.Advertised()
}

func TestBenchComparesAPlainAndASecureCluster(t *testing.T) {
	t.Parallel()
	c, _ := startCLI(t)
	driver, addr := startSecureNode(t)
	page := filepath.Join(t.TempDir(), "report.html")
	out := c.Write("", "bench", clitest.SecretFile(t, benchWorkload), "--compare", driver, "--rounds", "1",
		"--duration", "100ms", "--start-time", "12:00", "--json", "--html", page)
	var report omb.Report
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	require.Len(t, report.Clusters, 2)
	for _, cluster := range report.Clusters {
		require.EqualValues(t, 50, cluster.Median.EndToEnd.Count, "500 records/s at noon, for 100 ms")
	}
	name := "secure (" + addr + ")"
	require.Equal(t, []string{name + ": commonConfig: metrics.num.samples is not supported and has no effect"},
		report.Warnings)
	html, err := os.ReadFile(page)
	require.NoError(t, err)
	require.Contains(t, string(html), name)
	require.NotContains(t, out+string(html), "hunter2")
}

func TestBenchChecksItsArgumentsBeforeItConnects(t *testing.T) {
	c := newCLI(t, "-b", "127.0.0.1:1")
	bench := "bench " + clitest.SecretFile(t, benchWorkload) + " "
	driver := clitest.SecretFile(t, "commonConfig: bootstrap.servers=127.0.0.1:2")
	require.Equal(t, "daily: 1 x 2 partitions, 1 producers, 1 consumers, 64-byte records, 7 records/s, "+
		"for 10s after 2s of warm-up\ncluster 127.0.0.1:1\ncluster 127.0.0.1:3\ncluster 127.0.0.1:2\n",
		c.Run(bench+driver+" --dry-run --rate 7 --duration 10s --compare 127.0.0.1:3 --compare "+driver))
	c.Fails(bench+"--duration 0", "--duration must be positive")
	c.Fails(bench+"--rounds 0", "--rounds must be at least 1")
	c.Fails(bench+"--start-time noon", "HH:MM")
	c.Fails(bench+"--compare kafka.yml", "--compare takes host:port or a driver file")
	c.Fails(bench+"--compare "+clitest.SecretFile(t, "name: x"), "no bootstrap.servers")
	c.Fails(bench+"--html "+filepath.Join(t.TempDir(), "missing", "page.html"), "--html")
	c.Fails("bench "+driver, "topics: required key is missing")
}

func TestBenchSendsAProfilesLoginOnlyToItsCluster(t *testing.T) {
	clitest.InNewDirectory(t)
	own, other := clitest.FreeAddr(t), clitest.FreeAddr(t)
	newCLI(t).Run("init " + own)
	require.NoError(t, os.WriteFile("driver", []byte("commonConfig: bootstrap.servers="+other), 0o600))
	users := func(files []string, compare ...string) (list []string) {
		cmd, o := &cobra.Command{}, benchOptions{compare: compare}
		o.conn.Flags(cmd)
		require.NoError(t, cmd.ParseFlags(nil))
		_, conns, err := o.clusters(cmd, files)
		require.NoError(t, err)
		for _, conn := range conns {
			list = append(list, conn.User+"@"+conn.Brokers)
		}
		return list
	}
	require.Equal(t, []string{"admin@" + own, "@" + other, "@" + other}, users(nil, other, "driver"))
	require.Equal(t, []string{"@" + other}, users([]string{"driver"}))
}
