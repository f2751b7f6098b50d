//go:build integration

package clients

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

// patience bounds every wait of these tests. It is far above what a healthy run needs, so that a busy
// machine fails nothing.
const patience = 45 * time.Second

// program is the server under test.
var program string

// cleanups are folders that outlive one test.
var cleanups []string

func TestMain(m *testing.M) {
	code := launch.WithWeir("../..", &program, m.Run)
	for _, dir := range cleanups {
		os.RemoveAll(dir)
	}
	os.Exit(code)
}

// server is a weir process. It keeps its address and its data over a restart.
type server struct {
	launch.Server
	t    *testing.T
	addr string
	data string
	log  launch.Output // standard error
}

// startServer starts weir on a free port with data that goes with the test.
func startServer(t *testing.T, flags ...string) *server {
	t.Helper()
	s := &server{t: t, addr: "127.0.0.1:0", data: filepath.Join(t.TempDir(), "data")}
	t.Cleanup(s.kill)
	s.start(flags...)
	return s
}

// otherListeners matches the lines that precede the ready line, one for each listener of another protocol.
var otherListeners = regexp.MustCompile(`^(weir listening: .*\n)*`)

// start runs the process and returns when it has printed that it is ready.
func (s *server) start(flags ...string) {
	s.t.Helper()
	args := append([]string{
		"server", "--listen", s.addr, "--http", "", "--data", s.data, "--memory", "256MiB", "--wal-size", "64MiB",
	}, flags...)
	cmd := exec.Command(program, args...)
	cmd.Stderr = &s.log
	addr, err := s.Start(cmd, launch.WeirReady, patience)
	if out := otherListeners.ReplaceAllString(s.Output.Current(), ""); err != nil ||
		!strings.HasPrefix(out, launch.WeirReady) {
		s.t.Fatalf("standard output %q does not begin with the ready line: %v", out, err)
	}
	s.addr = addr
}

// kill ends the process at once, as kill -9 does.
func (s *server) kill() {
	s.t.Helper()
	s.Kill()
	if s.t.Failed() {
		s.t.Logf("the server's log:\n%s", s.log.All())
	}
}

// stop ends the process in order and returns how long that took.
func (s *server) stop() time.Duration {
	s.t.Helper()
	start := time.Now()
	if err := s.Stop(patience); err != nil {
		s.t.Fatal(err)
	}
	return time.Since(start)
}

// weir runs a command of the binary against the server and returns what it printed.
func (s *server) weir(stdin string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Env = append(os.Environ(), "WEIR_BROKER="+s.addr)
	cmd.Stdin = strings.NewReader(stdin)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("weir %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(stderr.String()))
	}
	return string(out), err
}

// mustWeir is weir for a command that succeeds.
func (s *server) mustWeir(stdin string, args ...string) string {
	s.t.Helper()
	out, err := s.weir(stdin, args...)
	if err != nil {
		s.t.Fatal(err)
	}
	return out
}
