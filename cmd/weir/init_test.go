package main

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/security/tlsnet"
)

// inNewDirectory keeps the developer's own cluster out of the reach of commands without an address.
func inNewDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{profileEnv, "WEIR_BROKER", "HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(name, "")
	}
}

// freeNodeAddr returns a loopback address for weir init, whose cluster, gossip and HTTP ports are free too.
func freeNodeAddr(t *testing.T) string {
	for {
		addr := freeAddr(t)
		port, err := splitAddr(addr)
		require.NoError(t, err)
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
	inNewDirectory(t)
	c := cli{t: t}
	addrs := []string{freeNodeAddr(t), freeNodeAddr(t), freeNodeAddr(t)}
	printed := c.run("init " + strings.Join(addrs, " "))
	servers := startInitNodes(t, len(addrs))
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		status, err := c.try("", "cluster", "status")
		require.NoError(t, err)
		require.Equal(t, 2, strings.Count(status, " voter "), status)
	}, time.Minute, 100*time.Millisecond)

	c.write("hello\n", "produce", "greetings")
	require.Equal(t, "hello\n", c.run("consume greetings -e -b "+addrs[2]))
	for _, line := range []string{"broker list", "recover", "cost --duration 100ms", "tenant list", "acl list"} {
		c.run(line)
	}

	c.write("secret\n", "user", "set", "alice")
	c.fails("topic list --user alice", "needs a password")
	require.NoError(t, os.WriteFile("alice", []byte("secret"), 0o600))
	c.fails("topic create t --user alice --password-file alice", "AUTHORIZATION_FAILED")
	c.fails("topic list --password-file alice", "the profile weir-cluster/client/profile.yaml is in use")
	stranger := "topic list --profile none -b " + addrs[0]
	c.fails(stranger, "connect to the broker")
	c.fails(stranger+" --tls-ca weir-cluster/client/ca.crt", "connect to the broker")
	c.fails("broker list --profile none --cluster "+submatches(`cluster-listen (\S+),`, servers[0].Output.All())[0], "TLS")
	requireHTTPRefuses(t, submatches(`Console: (\S+)/login`, printed)[0]+"/metrics")

	for _, name := range []string{"admin.password", "http.token", "gossip.key", "access.key"} {
		secret, err := readSecret(name, filepath.Join("weir-cluster/ca", name))
		require.NoError(t, err)
		require.NotContains(t, printed+servers[0].Output.All(), secret)
	}

	require.NoError(t, servers[0].Signal(syscall.SIGSTOP)) // like a machine that is down, it refuses no connection
	for _, command := range []string{"broker", "topic"} {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			_, err := c.try("", command, "list")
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

func TestInitWritesValidSettingsForOtherMachines(t *testing.T) {
	t.Chdir(t.TempDir())
	store := "type: S3\nconfig: {bucket: b, endpoint: '127.0.0.1:1', access_key: k, secret_key: s}"
	require.NoError(t, os.WriteFile("store.yaml", []byte(store), 0o600))
	cli{t: t}.run("init a.example 192.0.2.2 2001:db8::3 a.example --objstore-config store.yaml")
	for i, want := range []string{"a.example:9092", "192.0.2.2:9092", "[2001:db8::3]:9092", "a.example:9093"} {
		path := fmt.Sprintf("weir-cluster/node-%d/weir.yaml", i+1)
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		for _, p := range clientProtocols {
			text = []byte(strings.Replace(string(text), "#"+p.flag(), p.flag(), 1))
		}
		require.NoError(t, os.WriteFile(path, text, 0o600))
		c, err := settings(t, "", "--config", path)
		require.NoError(t, err)
		require.Equal(t, want, c.Advertise)
		require.Equal(t, walOfObjects, c.WAL)
		require.Len(t, c.listeners.specs, 1+len(clientProtocols))
		for _, listener := range c.listeners.specs {
			require.Equal(t, protocolSASLSSL, listener.protocol)
		}
	}
}

func TestInitChecksTheSettingsOfEveryTypeOfStore(t *testing.T) {
	const (
		azure    = "AZURE, config: {storage_account: a, container: c"
		oss      = "ALIYUNOSS, config: {endpoint: '127.0.0.1:1', bucket: b, access_key_id: a"
		relative = ", http_config: {tls_config: {ca_file: ca.crt}}"
	)
	for _, c := range []struct{ store, want string }{
		{"GCS, config: {bucket: b, http_config: {tls_config: {ca_file: /only/on/the/nodes}}", ""},
		{"GCS, config: {bukcet: b", "bukcet is not a known setting"},
		{"GCS, config: {", "needs bucket"},
		{"GCS, config: {bucket: b, service_account: key.json", "not its path"},
		{"GCS, config: {bucket: b" + relative, "relative path"},
		{azure, ""},
		{azure + ", max_retries: many", "a whole number"},
		{azure + relative, "relative path"},
		{"AZURE, config: {container: c", "needs storage_account"},
		{oss + ", access_key_secret: s, region: cn-beijing", ""},
		{oss + ", secret_key: s", "secret_key is not a known setting"},
		{oss, "access_key_secret"},
	} {
		t.Chdir(t.TempDir())
		require.NoError(t, os.WriteFile("store.yaml", []byte("{type: "+c.store+"}}"), 0o600))
		const line = "init a.example --objstore-config store.yaml"
		if c.want == "" {
			cli{t: t}.run(line)
			continue
		}
		cli{t: t}.fails(line, c.want)
		require.NoDirExists(t, "weir-cluster")
	}
}

func TestAProfileStaysWithItsCluster(t *testing.T) {
	_, other := startCLI(t)
	inNewDirectory(t)
	c := cli{t: t}
	own, absent := freeNodeAddr(t), freeAddr(t)
	c.run("init " + own)
	c.fails("topic list", own)
	c.fails("cluster status", "profile.yaml is in use")
	c.fails("cost", "profile.yaml is in use")
	c.run("topic list -b " + other) // the profile's TLS or login would fail there
	for _, line := range []string{"topic list -b ", "broker list --cluster ", "cost --http ", "cost --cluster "} {
		c.fails(line+absent, "is not in use, because it does not list "+absent)
	}

	require.NoError(t, os.WriteFile("driver", []byte("commonConfig: bootstrap.servers="+other), 0o600))
	users := func(files []string, compare ...string) (list []string) {
		cmd, o := &cobra.Command{}, benchOptions{compare: compare}
		o.conn.flags(cmd)
		require.NoError(t, cmd.ParseFlags(nil))
		_, conns, err := o.clusters(cmd, files)
		require.NoError(t, err)
		for _, conn := range conns {
			list = append(list, conn.user+"@"+conn.brokers)
		}
		return list
	}
	require.Equal(t, []string{"admin@" + own, "@" + other, "@" + other}, users(nil, other, "driver"))
	require.Equal(t, []string{"@" + other}, users([]string{"driver"}))

	require.NoError(t, os.Mkdir("weir-data", 0o700))
	c.fails("recover", "both a profile")
	t.Setenv("WEIR_BROKER", other)
	c.run("topic list")
	c.fails("topic list --profile weir-cluster", "the environment or a driver file names "+other)
	c.fails("topic list --profile weir-cluster -b "+absent, "profile.yaml is in use")
	require.NoError(t, os.WriteFile("weir-cluster/client/profile.yaml", []byte("borker: a:1"), 0o600))
	c.run("topic list")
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

func TestQuotasAreSetListedAndDeleted(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := cli{t, []string{"-b", addr}}
	c.run("quota set --principal User:alice --producer-byte-rate 1MiB --consumer-byte-rate 1000")
	c.run("quota set --principal alice --default-client-id --request-percentage 12.5%")
	c.run("quota set --client-id app --producer-byte-rate 1k")
	require.Equal(t, "USER CLIENT ID QUOTA VALUE alice - consumer_byte_rate 1000 alice - producer_byte_rate 1MiB "+
		"alice <default> request_percentage 12.5", singleSpaced(c.run("quota list --principal alice")))
	c.run("quota delete --principal alice consumer-byte-rate")
	c.fails("quota delete --principal alice consumer_byte_rate", "no such quota")
	c.run("quota delete --principal alice")
	require.JSONEq(t, `[{"clientId": "app", "quota": "producer_byte_rate", "value": 1024},
		{"user": "alice", "defaultClientId": true, "quota": "request_percentage", "value": 12.5}]`,
		c.run("quota describe --json"))
	for line, want := range map[string]string{
		"set --user alice --producer-byte-rate 1k":     "--user only logs in",
		"set --principal * --producer-byte-rate 1k":    "--default-principal",
		"set --principal a":                            "specify --producer-byte-rate",
		"set --principal a --producer-byte-rate fast":  "--producer-byte-rate",
		"set --principal a --request-percentage 0":     "greater than 0",
		"list --client-id a --default-client-id":       "mutually exclusive",
		"delete":                                       "specify --principal",
		"delete --client-id app controller_mutation_x": "unknown quota",
	} {
		c.fails("quota "+line, want)
	}
}

func TestEveryServerFlagHasAGroup(t *testing.T) {
	help := cli{t: t}.run("server --help")
	_, ungrouped, _ := strings.Cut(help, "\n"+ungroupedFlags+":\n")
	require.Empty(t, ungrouped, "add these flags to serverFlagGroups")
	listed := submatches(`(?m)^ {6}--([\w-]+)`, help)
	require.Equal(t, "config", listed[0])
	var defined []string
	serverCommand("", Clouds{}).Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			defined = append(defined, f.Name)
		}
	})
	require.ElementsMatch(t, defined, listed)
}
