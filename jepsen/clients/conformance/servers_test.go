//go:build integration && kafka

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

// timeout bounds every wait. It is far above what a healthy run needs.
const timeout = time.Minute

var weirBinary string

func TestMain(m *testing.M) {
	status := launch.WithWeir("../../..", &weirBinary, m.Run)
	sharedSource.discard()
	os.Exit(status)
}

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

var smallJVM = launch.SmallJVM()

// java returns a command for a small JVM with Kafka's jars that logs nothing.
func java(t testing.TB, args ...string) *exec.Cmd { return jvm(t, smallJVM, "kafka", "off", args...) }

// jvm returns a command for a JVM with the jars of a directory in bin.
func jvm(t testing.TB, flags []string, jars, logLevel string, args ...string) *exec.Cmd {
	t.Helper()
	jars = "../../../bin/" + jars
	if _, err := os.Stat(jars); err != nil {
		t.Fatalf("%v: run make verify-kafka, make verify-import or make verify-ecosystem", err)
	}
	return launch.Java(flags, jars, logLevel, args...)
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

// startKafka starts a broker with node id 1 and returns its address and its log directory.
func startKafka(t testing.TB, jvmFlags []string, extra ...string) (s *launch.Server, addr, logDir string) {
	t.Helper()
	k := &launch.Kafka{Jars: "../../../bin/kafka", Dir: t.TempDir(), JVMFlags: jvmFlags, Settings: extra}
	check(t, k.Start())
	stopWithTest(t, &k.Server)
	return &k.Server, k.Addr, k.LogDir()
}
