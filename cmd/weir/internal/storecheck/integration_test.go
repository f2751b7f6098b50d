//go:build integration

package storecheck

import (
	"bufio"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/harness/launch"
)

var weir string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../../..", &weir, m.Run)) }

// runWeir runs weir check. It calls started with the process, and returns once no temporary file or process is left.
func runWeir(t *testing.T, config string, started func(*os.Process)) (Status, string) {
	file := filepath.Join(t.TempDir(), "store.yaml")
	require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	temporary := t.TempDir()
	cmd := exec.CommandContext(t.Context(), weir, "check", file)
	cmd.Env = append(os.Environ(), "TMPDIR="+temporary)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())
	started(cmd.Process)
	var report strings.Builder
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		report.WriteString(lines.Text() + "\n")
		if strings.HasPrefix(lines.Text(), "Interrupted.") {
			_ = cmd.Process.Signal(syscall.SIGINT) // an impatient user must not stop the cleanup; it may be over already
		}
	}
	_ = cmd.Wait() // the status tells

	entries, err := os.ReadDir(temporary)
	require.NoError(t, err)
	require.Empty(t, entries)
	commandLines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	require.NoError(t, err)
	for _, file := range commandLines {
		line, _ := os.ReadFile(file) // the process may have ended
		require.NotContains(t, string(line), temporary)
	}
	return Status(cmd.ProcessState.ExitCode()), report.String()
}

func TestTheBinaryQualifiesVersitygw(t *testing.T) {
	t.Parallel()
	gateway := launch.Gateway{Dir: t.TempDir()}
	require.NoError(t, gateway.Start(t.Context()))
	defer gateway.Kill()
	status, report := runWeir(t, launch.GatewayConfig(gateway.Addr), func(*os.Process) {})
	require.Equal(t, Passed, status, report)
	require.Contains(t, report, "read back once and in order, with --wal object")
	left, err := filepath.Glob(filepath.Join(gateway.Dir, "weir", "weir-check-*"))
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestTheBinaryTriesAVolumeWALOnAStoreThatCannotFence(t *testing.T) {
	t.Parallel()
	b := startBucket(t, ignoresConditions)
	status, report := runWeir(t, b.config(), func(*os.Process) {})
	require.Equal(t, VolumeWALOnly, status, report)
	require.Contains(t, report, "read back once and in order, with --wal volume")
	require.Empty(t, b.leftovers())
}

func TestTheBinaryTriesADirectoryBucketAsTheWALStore(t *testing.T) {
	t.Parallel()
	b := startBucket(t, withSettings(map[string]string{"session": "<CreateSessionResult><Credentials>" +
		"<AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey><SessionToken>c</SessionToken>" +
		"<Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></CreateSessionResult>"}, nil))
	config := strings.Replace(b.config(), "bucket: weir", "bucket: weir--use1-az4--x-s3", 1)
	status, report := runWeir(t, config, func(*os.Process) {})
	require.Equal(t, Passed, status, report)
	require.Contains(t, report, "passes as a WAL store")
	require.Empty(t, b.leftovers())
}

func TestTheBinaryNoticesAStoreThatDropsWALObjects(t *testing.T) {
	t.Parallel()
	b := startBucket(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/cluster/wal/") && r.ContentLength > recordBytes {
			_, _ = io.Copy(io.Discard, r.Body)
			return
		}
		next.ServeHTTP(w, r)
	})
	status, report := runWeir(t, b.config(), func(*os.Process) {})
	require.Equal(t, Failed, status, report)
	require.Contains(t, report, "acknowledged records are lost")
	require.Empty(t, b.leftovers())
}

func TestTheBinaryDoesNotFailAStoreForASlowRecovery(t *testing.T) {
	t.Parallel()
	var hasRecords sync.Map // by the path of a WAL object; only a recovery reads those
	b := startBucket(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/cluster/wal/") && r.ContentLength > recordBytes {
			hasRecords.Store(r.URL.Path, true)
		}
		if _, hangs := hasRecords.Load(r.URL.Path); hangs && r.Method == http.MethodGet {
			<-r.Context().Done()
			return
		}
		next.ServeHTTP(w, r)
	})
	status, report := runWeir(t, b.config(), func(*os.Process) {})
	require.Equal(t, NoVerdict, status, report)
	require.Contains(t, report, "after a broker was killed")
	require.Empty(t, b.leftovers())
}

func TestTheBinaryCleansUpAfterCtrlC(t *testing.T) {
	for _, part := range []string{"/case-", "/cluster/probe/", "/cluster/wal/"} {
		t.Run(part, func(t *testing.T) {
			t.Parallel()
			process := make(chan *os.Process, 1)
			b := startBucket(t, func(w http.ResponseWriter, r *http.Request, next http.Handler) {
				if r.Method == http.MethodPut && strings.Contains(r.URL.Path, part) {
					select {
					case p := <-process:
						_ = p.Signal(syscall.SIGINT) // the status shows whether it arrived
					default:
					}
				}
				next.ServeHTTP(w, r)
			})
			status, report := runWeir(t, b.config(), func(p *os.Process) { process <- p })
			require.Equal(t, Interrupted, status, report)
			require.Contains(t, report, "All that the check wrote is removed")
			require.Empty(t, b.leftovers())
		})
	}
}
