//go:build integration

package crashtest

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/harness/launch"
)

var (
	rounds = flag.Int("rounds", 10, "rounds of kill -9 under load")
	long   = flag.Bool("long", false, "also the cases that take minutes or gigabytes")
)

// program is the server under test: the one that WEIR_BIN names, or built once.
var program string

func TestMain(m *testing.M) {
	os.Exit(launch.WithWeir("../..", &program, func() int { return all(m) }))
}

// all runs the tests and leaves what they did to real processes.
func all(m *testing.M) int {
	status := m.Run()
	if err := done.write(); err != nil {
		fmt.Fprintln(os.Stderr, "write WEIR_REAL_JSON:", err)
		return 1
	}
	return status
}

// server is one server: a data directory, addresses and settings that outlive its processes.
type server struct {
	launch.Server
	t           *testing.T
	data        string
	kafka, http string
	args        []string      // flags besides data and addresses
	wrap        []string      // a command that runs it, such as strace
	killed      bool          // the last process was ended by kill -9
	took        time.Duration // from the start of the process to its ready line
}

const readyMax = 60 * time.Second // for a start on a loaded machine; tests of the time itself are stricter

// newServer chooses a folder and ports; the server is not started.
func newServer(t *testing.T, args ...string) *server {
	t.Helper()
	s := &server{t: t, data: filepath.Join(t.TempDir(), "data"), kafka: freePort(t), http: freePort(t), args: args}
	t.Cleanup(func() {
		s.kill()
		done.said(t, s.Output.All())
		if t.Failed() {
			t.Logf("the server said:\n%s", s.tail(25))
		}
	})
	return s
}

func freePort(t *testing.T) string {
	addr, err := launch.FreeAddr()
	require.NoError(t, err)
	return addr
}

// command prepares the next process.
func (s *server) command() *exec.Cmd {
	argv := append([]string{}, s.wrap...)
	argv = append(argv, program, "server", "--data", s.data, "--listen", s.kafka, "--http", s.http)
	argv = append(argv, s.args...)
	if s.killed {
		done.count(s.t, fault.Crash, 1)
		s.killed = false
	}
	return exec.Command(argv[0], argv[1:]...)
}

// launch starts the process without waiting for anything.
func (s *server) launch() { require.NoError(s.t, s.Launch(s.command())) }

// start starts the process and waits for its ready line.
func (s *server) start() {
	s.t.Helper()
	begin := time.Now()
	_, err := s.Start(s.command(), launch.WeirReady, readyMax)
	require.NoError(s.t, err)
	s.took = time.Since(begin)
}

// await waits until ok, and returns whether it came before the limit and the end of the process.
func (s *server) await(limit time.Duration, ok func() bool) bool {
	return s.Await(s.t.Context(), limit, ok) == nil
}

// refused starts the process, which must end by itself with another status than 0 before it gets ready, and
// returns the one line it says on its way out.
func (s *server) refused() string {
	s.t.Helper()
	s.launch()
	require.NotEqual(s.t, 0, s.exit(20*time.Second))
	said := s.Output.Current()
	require.NotContains(s.t, said, "weir ready:")
	var lines []string
	for line := range strings.Lines(said) {
		if strings.HasPrefix(line, "weir: ") {
			lines = append(lines, line)
		}
	}
	require.Len(s.t, lines, 1, "one line says why:\n%s", said)
	s.t.Logf("refused: %s", lines[0])
	return lines[0]
}

// says waits until the present process has said something that matches the expression.
func (s *server) says(expression string) {
	s.t.Helper()
	want := regexp.MustCompile(expression)
	require.Eventually(s.t, func() bool { return want.MatchString(s.Output.Current()) }, callMax, 5*time.Millisecond,
		"the server does not say %q", expression)
}

// exit waits for the process to end and returns its status.
func (s *server) exit(limit time.Duration) int {
	s.t.Helper()
	require.True(s.t, s.await(limit, func() bool { return !s.Running() }), "the server does not end within %s", limit)
	return s.Wait().ExitCode()
}

// kill is kill -9, for the whole process group: a tracer must not outlive what it traces.
func (s *server) kill() {
	s.killed = s.killed || s.Running()
	s.Kill()
}

// pause stops the process, waits until all its threads stand still, and returns what lets it go on.
func (s *server) pause() (resume func()) {
	s.t.Helper()
	require.NoError(s.t, s.Signal(syscall.SIGSTOP))
	require.True(s.t, s.await(callMax, func() bool {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", s.PID()))
		return err == nil && !slices.ContainsFunc(threads, func(file string) bool {
			stat, err := os.ReadFile(file)
			return err != nil || !bytes.Contains(stat, []byte(") T "))
		})
	}), "the server does not stop")
	return func() { require.NoError(s.t, s.Signal(syscall.SIGCONT)) }
}

// stop sends SIGTERM and returns how long the process took to end with status 0.
func (s *server) stop() time.Duration {
	s.t.Helper()
	begin := time.Now()
	require.NoError(s.t, s.Stop(20*time.Second))
	return time.Since(begin)
}

// metric returns the sum over a metric's labels.
func (s *server) metric(name string) float64 {
	ctx, cancel := context.WithTimeout(s.t.Context(), callMax)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.http+"/metrics", nil)
	require.NoError(s.t, err)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(s.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(s.t, err)
	sum, found := 0.0, false
	for line := range strings.Lines(string(body)) {
		if m := metricLine.FindStringSubmatch(line); m != nil && m[1] == name {
			v, err := strconv.ParseFloat(m[2], 64)
			require.NoError(s.t, err, line)
			sum, found = sum+v, true
		}
	}
	require.True(s.t, found, "the server has no metric %s", name)
	return sum
}

var metricLine = regexp.MustCompile(`^([a-z_]+)(?:\{[^}]*\})? ([0-9.e+-]+)\s*$`)

// residentBytes is the memory that the process has in RAM.
func (s *server) residentBytes() int64 {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", s.PID()))
	require.NoError(s.t, err)
	pages, err := strconv.ParseInt(strings.Fields(string(raw))[1], 10, 64)
	require.NoError(s.t, err)
	return pages * int64(os.Getpagesize())
}

// weir runs a command of the binary and returns what it printed and its status.
func weir(t *testing.T, args ...string) (string, int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	out, _ := cmd.CombinedOutput() // the status says what the error would
	return string(out), cmd.ProcessState.ExitCode()
}

const tailColumns = 400

// tail is the last lines of all processes, long ones shortened.
func (s *server) tail(n int) string {
	lines := strings.SplitAfter(s.Output.All(), "\n")
	lines = lines[max(0, len(lines)-n):]
	for i, line := range lines {
		if len(line) > tailColumns {
			lines[i] = line[:tailColumns] + "…\n"
		}
	}
	return strings.Join(lines, "")
}
