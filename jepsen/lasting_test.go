//go:build integration

package jepsen

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/localcluster"
)

// serviceSlack is how much longer than a lease a cut may stall a connected client.
const serviceSlack = 10 * time.Second

// application is a producer process and a consumer process that stay connected, with default settings.
type application struct {
	name string
	// servedAt is when the consumer printed the last message, and sentAt when that was written to the producer.
	servedAt, sentAt atomic.Int64
}

// startApplication writes the time to the producer five times a second.
func startApplication(t *testing.T, name string, producer, consumer *exec.Cmd) *application {
	a := &application{name: name}
	in, err := producer.StdinPipe()
	require.NoError(t, err)
	out, err := consumer.StdoutPipe()
	require.NoError(t, err)
	for _, cmd := range []*exec.Cmd{producer, consumer} {
		require.NoError(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill() // it may have ended
			_ = cmd.Wait()
		})
	}
	go a.produce(in)
	go a.consume(out)
	return a
}

func (a *application) produce(in io.Writer) {
	padding := strings.Repeat("x", 2<<10) // kcat reads whole blocks
	for ; ; time.Sleep(200 * time.Millisecond) {
		if _, err := fmt.Fprintln(in, time.Now().UnixNano(), a.name, padding); err != nil {
			return
		}
	}
}

func (a *application) consume(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if words := strings.Fields(lines.Text()); len(words) == 3 && words[1] == a.name {
			sentAt, _ := strconv.ParseInt(words[0], 10, 64) // 0 counts as old
			a.servedAt.Store(time.Now().UnixNano())
			a.sentAt.Store(sentAt)
		}
	}
}

// awaitServed waits until a message that was sent from now on has arrived.
func (a *application) awaitServed(t *testing.T, since time.Time, within time.Duration) {
	t.Helper()
	for a.sentAt.Load() < since.UnixNano() {
		require.Less(t, time.Since(since), within, "%s is not served", a.name)
		time.Sleep(20 * time.Millisecond)
	}
}

// javaClient compiles the client of package clients, and returns what makes its commands.
func javaClient(t *testing.T) func(args ...string) *exec.Cmd {
	sources, err := filepath.Glob("clients/testdata/java/*.java")
	require.NoError(t, err)
	classes := t.TempDir()
	path := classes + ":" + cmp.Or(os.Getenv("WEIR_JAVA_CLIENT"), "../bin/java") + "/*"
	out, err := exec.Command("javac", append([]string{"-cp", path, "-d", classes}, sources...)...).CombinedOutput()
	require.NoError(t, err, "compile the Java client; make tools installs its jars:\n%s", out)
	return func(args ...string) *exec.Cmd {
		return exec.Command("java", append([]string{"-XX:TieredStopAtLevel=1", "-cp", path, "Client"}, args...)...)
	}
}

// TestLastingCuts cuts links of a partition's leader for good, while librdkafka and Java stay connected to it.
func TestLastingCuts(t *testing.T) {
	java := javaClient(t)
	const leader = 4 // it has no controller
	for _, tc := range []struct {
		name    string
		from    []int
		oneWay  bool
		problem string // that weir cluster status names, if the partition stays
	}{
		{name: "from all nodes", from: []int{1, 2, 3}},
		{name: "its packets are lost", from: []int{1, 2, 3}, oneWay: true},
		{name: "from two controllers", from: []int{1, 2}, problem: "link_failed"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			const lease = 5 * time.Second
			set := map[string]string{"wal": "object", "lease": lease.String(), "balance": "false", "memory": "256MiB"}
			r := newRun(t, 1, set, onFiles, func(s *localcluster.Spec) { s.Brokers = leader })
			brokers := strings.Join(r.cluster.Bootstrap(), ",")
			weir(t, "topic", "move", topic, "0", fmt.Sprint(leader), "--broker", r.cluster.Bootstrap()[0])
			kcat := func(args ...string) *exec.Cmd {
				return exec.Command("kcat", append(args, "-b", brokers, "-t", topic, "-p", "0", "-E")...)
			}
			apps := []*application{
				startApplication(t, "librdkafka", kcat("-P"), kcat("-C", "-u")),
				startApplication(t, "Java", java("produce", brokers, topic, "default"), java("consume", brokers, topic, "99999")),
			}
			for _, a := range apps {
				a.awaitServed(t, time.Now(), restMax)
			}
			for _, other := range tc.from {
				r.cluster.Cut(localcluster.NodeEnd(leader), localcluster.NodeEnd(other), tc.oneWay)
			}
			cutAt := time.Now()
			time.Sleep(lease) // the leader serves until then
			for _, a := range apps {
				a.awaitServed(t, cutAt.Add(lease), serviceSlack)
				t.Logf("%s is served %v after the cut", a.name, time.Unix(0, a.servedAt.Load()).Sub(cutAt))
			}
			time.Sleep(time.Until(cutAt.Add(2 * lease))) // health waits for a second probe
			require.Contains(t, weir(t, "cluster", "status", "--cluster", r.cluster.Nodes()[2].Cluster),
				cmp.Or(tc.problem, "fenced"))
			for _, id := range r.cluster.Running() {
				require.NoError(t, r.cluster.Kill(id)) // a node that is cut off takes long to stop
			}
		})
	}
}
