//go:build integration && kafka

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/launch"
)

// timeout bounds every wait. It is far above what a healthy run needs.
const timeout = time.Minute

var weirBinary string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../..", &weirBinary, m.Run)) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func freeAddr(t *testing.T) string {
	t.Helper()
	addr, err := launch.FreeAddr()
	check(t, err)
	return addr
}

// java returns a command for a small, quickly starting JVM with Kafka's jars.
func java(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	const jars = "../../bin/kafka"
	if _, err := os.Stat(jars); err != nil {
		t.Fatalf("%v: run make verify-kafka", err)
	}
	flags := []string{"-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-cp", jars + "/*"}
	return exec.Command("java", append(flags, args...)...)
}

// stopWithTest kills a server when the test ends, and shows its output if it had exited.
func stopWithTest(t *testing.T, s *launch.Server) {
	t.Cleanup(func() {
		if t.Failed() && !s.Running() {
			t.Logf("server output:\n%s", s.Output.All())
		}
		s.Kill()
	})
}

// startWeir starts a server with node id 1, unless flags give another, and returns its Kafka address.
func startWeir(t *testing.T, flags ...string) (*launch.Server, string) {
	t.Helper()
	s, addr := &launch.Server{}, freeAddr(t)
	check(t, s.Launch(exec.Command(weirBinary, append([]string{
		"server", "--listen", addr, "--http", "", "--data", t.TempDir(), "--memory", "256MiB", "--wal-size", "64MiB",
	}, flags...)...)))
	stopWithTest(t, s)
	return s, addr
}

// kafkaSettings make Kafka a single node that responds promptly and keeps every record, as weir does by default.
const kafkaSettings = `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://%s,CONTROLLER://%[2]s
controller.listener.names=CONTROLLER
controller.quorum.voters=1@%[2]s
controller.quorum.append.linger.ms=0
log.dirs=%s
log.retention.ms=-1
log.cleaner.dedupe.buffer.size=2097152
offsets.topic.replication.factor=1
offsets.topic.num.partitions=8
group.coordinator.append.linger.ms=0
group.initial.rebalance.delay.ms=0
`

// startKafka starts a broker with node id 1 and returns its address and its log directory.
func startKafka(t *testing.T) (s *launch.Server, addr, logDir string) {
	t.Helper()
	s, addr, logDir = &launch.Server{}, freeAddr(t), t.TempDir()
	settings := filepath.Join(t.TempDir(), "server.properties")
	check(t, os.WriteFile(settings, fmt.Appendf(nil, kafkaSettings, addr, freeAddr(t), logDir), 0o600))
	format := java(t, "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAg", "-c", settings)
	if out, err := format.CombinedOutput(); err != nil {
		t.Fatalf("format Kafka's storage: %v\n%s", err, out)
	}
	check(t, s.Launch(java(t, "kafka.Kafka", settings)))
	stopWithTest(t, s)
	return s, addr, logDir
}
