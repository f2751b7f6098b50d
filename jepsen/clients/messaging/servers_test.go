//go:build integration && kafka

package messaging

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/localcluster"
	"github.com/weirmq/weir/internal/bench/rig"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/jepsen/clients/internal/testcluster"
)

const (
	timeout = 2 * time.Minute
	binDir  = "../../../bin"
)

var weirBinary string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../..", &weirBinary, m.Run)) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t testing.TB, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeout); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// server is one process and the address that its clients use.
type server struct {
	addr string
	pid  int
	rig  *rig.Server // only for a weir server on the benchmarks' store
}

// startServer runs the command for a free address, and waits until that accepts connections.
func startServer(t testing.TB, command func(host, port string) *exec.Cmd) server {
	t.Helper()
	addr, err := launch.FreeAddr()
	check(t, err)
	host, port, _ := strings.Cut(addr, ":")
	return startServerAt(t, addr, command(host, port))
}

func startServerAt(t testing.TB, addr string, cmd *exec.Cmd) server {
	t.Helper()
	var s launch.Server
	check(t, s.Launch(cmd))
	t.Cleanup(s.Kill)
	await(t, "the server listens", func() bool {
		if !s.Running() {
			t.Fatalf("the server exited:\n%s", s.Output.All())
		}
		conn, err := net.Dial("tcp", addr)
		return err == nil && conn.Close() == nil
	})
	return server{addr: addr, pid: s.PID()}
}

func writeConfig(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "server.conf")
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startWeir takes flags that override rig.Sizes.
func startWeir(t testing.TB, protocol string, flags ...string) server {
	return startServer(t, func(host, port string) *exec.Cmd {
		return exec.Command(weirBinary, append([]string{
			"server", "--listen", "127.0.0.1:0", "--http", "", "--data", t.TempDir(),
			"--" + localcluster.ListenSetting(protocol), host + ":" + port,
		}, append(rig.Sizes(), flags...)...)...)
	})
}

// startMosquitto widens the window of a subscriber. mosquitto drops what exceeds its queue, because a longer one slows
// it down.
func startMosquitto(t testing.TB) server {
	self, err := user.Current()
	check(t, err)
	return startServer(t, func(host, port string) *exec.Cmd {
		return exec.Command(binDir+"/mosquitto", "-c", writeConfig(t, fmt.Sprintf(
			"listener %s %s\nallow_anonymous true\nset_tcp_nodelay true\nuser %s\nlog_dest none\n"+
				"max_inflight_messages 1000\nmax_queued_messages 1000\n",
			port, host, self.Username)))
	})
}

func startElasticMQ(t testing.TB) server {
	return startServer(t, func(host, port string) *exec.Cmd {
		config := writeConfig(t, fmt.Sprintf(`include classpath("application.conf")
node-address { host = "%[1]s", port = %[2]s }
rest-sqs { bind-hostname = "%[1]s", bind-port = %[2]s }
rest-stats.enabled = false
`, host, port))
		return launch.Java([]string{"-Xms1g", "-Xmx1g", "-Dconfig.file=" + config}, binDir+"/elasticmq", "warn",
			"org.elasticmq.server.Main")
	})
}

// cluster is weir processes that are each a broker, and serve MQTT, SQS and AMQP.
type cluster struct {
	*localcluster.Cluster
	t     testing.TB
	admin *kadm.Client
}

func startCluster(t testing.TB, controllers, brokers int, memory, wal string) *cluster {
	t.Helper()
	return startClusterWith(t, controllers, brokers, map[string]string{
		"memory": memory, "wal": wal, "wal-size": memory, "lease": "3s", "balance": "false",
		"mqtt-listen": "127.0.0.1:0", "sqs-listen": "127.0.0.1:0",
		"amqp-listen": "127.0.0.1:0", "rocketmq-listen": "127.0.0.1:0",
	})
}

func startClusterWith(t testing.TB, controllers, brokers int, settings map[string]string) *cluster {
	t.Helper()
	nodes := testcluster.Start(t.Context(), t, localcluster.Spec{
		Binary: weirBinary, Dir: t.TempDir(), Controllers: controllers, Brokers: brokers, NoGossip: true, Set: settings,
	}, func(string, ...any) {})
	c := &cluster{Cluster: nodes, t: t}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.MetadataMinAge(100*time.Millisecond))
	check(t, err)
	t.Cleanup(client.Close)
	c.admin = kadm.NewClient(client)
	return c
}

// moveAllTo makes one node the leader of every partition, so that the others only forward.
func (c *cluster) moveAllTo(node int) {
	c.t.Helper()
	await(c.t, "one node leads every partition", func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), 10*time.Second)
		defer cancel()
		topics, err := c.admin.ListTopicsWithInternal(ctx)
		var moves kadm.AlterPartitionAssignmentsReq
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Leader != int32(node) {
				moves.Assign(p.Topic, p.Partition, []int32{int32(node)})
			}
		})
		if len(moves) > 0 {
			_, _ = c.admin.AlterPartitionAssignments(ctx, moves) // the next round sees what is left
		}
		return err == nil && len(moves) == 0
	})
}
