//go:build integration && kafka

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/launch"
)

// timeout bounds every wait. It is far above what a healthy run needs.
const timeout = time.Minute

var weirBinary string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../..", &weirBinary, m.Run)) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func freeAddr(t testing.TB) string {
	t.Helper()
	addr, err := launch.FreeAddr()
	check(t, err)
	return addr
}

// smallJVM starts quickly and needs little memory.
var smallJVM = []string{"-Xmx384m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"}

// java returns a command for a small JVM with Kafka's jars that logs nothing.
func java(t testing.TB, args ...string) *exec.Cmd { return jvm(t, smallJVM, "kafka", "off", args...) }

// jvm returns a command for a JVM with the jars of a directory in bin.
func jvm(t testing.TB, flags []string, jars, logLevel string, args ...string) *exec.Cmd {
	t.Helper()
	jars = "../../bin/" + jars
	if _, err := os.Stat(jars); err != nil {
		t.Fatalf("%v: run make verify-kafka or make verify-ecosystem", err)
	}
	own := []string{
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=" + logLevel, "-cp", jars + "/*",
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.NetworkClient=off",
	}
	return exec.Command("java", slices.Concat(flags, own, args)...)
}

// tempFile writes a file that is removed with the test, and returns its path.
func tempFile(t testing.TB, format string, args ...any) string {
	path := filepath.Join(t.TempDir(), "file")
	check(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
	return path
}

// stopWithTest kills a server when the test ends, and shows its output if it had exited.
func stopWithTest(t testing.TB, s *launch.Server) {
	t.Cleanup(func() {
		if t.Failed() && !s.Running() {
			t.Logf("server output:\n%s", s.Output.All())
		}
		s.Kill()
	})
}

// startWeir starts a server with node id 1, unless flags give another, and returns its Kafka address.
func startWeir(t testing.TB, flags ...string) (*launch.Server, string) {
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
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=8
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.num.partitions=1
share.coordinator.append.linger.ms=0
group.coordinator.append.linger.ms=0
group.initial.rebalance.delay.ms=0
`

// startKafka starts a broker with node id 1 and returns its address and its log directory.
func startKafka(t testing.TB, jvmFlags []string, extra ...string) (s *launch.Server, addr, logDir string) {
	t.Helper()
	s, addr, logDir = &launch.Server{}, freeAddr(t), t.TempDir()
	settings := tempFile(t, kafkaSettings+"%s\n", addr, freeAddr(t), logDir, strings.Join(extra, "\n"))
	format := java(t, "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAg", "-c", settings)
	if out, err := format.CombinedOutput(); err != nil {
		t.Fatalf("format Kafka's storage: %v\n%s", err, out)
	}
	check(t, s.Launch(jvm(t, jvmFlags, "kafka", "off", "kafka.Kafka", settings)))
	stopWithTest(t, s)
	return s, addr, logDir
}
