//go:build integration

package devdemo_test

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/harness/launch"
)

var weir string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../../..", &weir, m.Run)) }

func TestTheDemoLosesBrokersAndLeavesNothingAfterCtrlC(t *testing.T) {
	temporary := t.TempDir()
	cmd := exec.CommandContext(t.Context(), weir, "dev", "demo", "--loss-every", "5s", "--duration", "4m")
	cmd.Env = append(os.Environ(), "TMPDIR="+temporary)
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	require.NoError(t, cmd.Start())

	events := regexp.MustCompile(`(?s)Console: http://127.*is killed.*taken over.*has replaced.*notice.*taken over`)
	var output strings.Builder
	interrupted := false
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		output.WriteString(lines.Text() + "\n")
		if !interrupted && events.MatchString(output.String()) && strings.Contains(output.String(), "has added") {
			interrupted = true
			require.NoError(t, cmd.Process.Signal(syscall.SIGINT))
		}
	}
	require.NoError(t, cmd.Wait(), output.String())
	require.True(t, interrupted, output.String())
	require.Regexp(t, `All [1-9]\d* records were read back`, output.String())

	entries, err := os.ReadDir(temporary)
	require.NoError(t, err)
	require.Empty(t, entries)
	commandLines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	require.NoError(t, err)
	for _, file := range commandLines {
		line, _ := os.ReadFile(file) // the process may have ended
		require.NotContains(t, string(line), temporary)
	}
}
