package standalone

import (
	"context"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/harness/launch"
)

// patience bounds a start and a command, far above what a healthy run needs.
const patience = 4 * time.Minute

// Server is a weir process. It keeps its data over a restart.
type Server struct {
	launch.Server
	Kafka string // the address of the current process
	Data  string // the data directory
	Log   launch.Output

	t       testing.TB
	program string
	args    []string
}

// Start starts a small server. flags may override its sizes. It is killed when the test ends.
func Start(t testing.TB, program string, flags ...string) *Server {
	t.Helper()
	data := filepath.Join(t.TempDir(), "data")
	s := &Server{Data: data, t: t, program: program, args: append([]string{
		"server", "--listen", "127.0.0.1:0", "--http", "", "--data", data, "--memory", "256MiB", "--wal-size", "64MiB",
	}, flags...)}
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			t.Logf("the server's log:\n%s", s.Log.All())
		}
	})
	s.StartAgain()
	return s
}

// StartAgain starts a server whose process has ended. It gets new ports.
func (s *Server) StartAgain() {
	s.t.Helper()
	cmd := exec.Command(s.program, s.args...)
	cmd.Stderr = &s.Log
	var err error
	if s.Kafka, err = s.Start(cmd, launch.WeirReady, patience); err != nil {
		s.t.Fatal(err)
	}
}

// Addr returns where the current process listens for a protocol, such as "mqtt".
func (s *Server) Addr(protocol string) string {
	return regexp.MustCompile(`weir listening: ` + protocol + ` (\S+)`).FindStringSubmatch(s.Output.Current())[1]
}

// Weir runs a weir command against the server, and returns its standard output.
func (s *Server) Weir(stdin string, args ...string) string {
	s.t.Helper()
	return Run(s.t, stdin, slices.Concat([]string{s.program}, args, []string{"--broker", s.Kafka})...)
}

// Run returns the standard output of a command, which must succeed.
func Run(t testing.TB, stdin string, command ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = strings.NewReader(stdin), &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", strings.Join(command, " "), err, out, &stderr)
	}
	return string(out)
}
