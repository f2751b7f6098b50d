package launch

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// shell returns a command whose standard input stays open, so that "read" blocks.
func shell(t *testing.T, script string) *exec.Cmd {
	cmd := exec.Command("/bin/sh", "-c", script)
	_, err := cmd.StdinPipe()
	require.NoError(t, err)
	return cmd
}

func TestServerKeepsOutputAcrossRestarts(t *testing.T) {
	var s Server
	for _, want := range []string{"a:1", "b:2"} {
		addr, err := s.Start(shell(t, "echo at "+want+", ok; read x"), "at ", time.Minute)
		require.NoError(t, err)
		require.Equal(t, want, addr)
		require.True(t, s.Running())
		s.Kill()
		require.False(t, s.Running())
	}
	require.Equal(t, "at a:1, ok\nat b:2, ok\n", s.Output.All())
}

func TestFailuresAreReportedAndLeaveNoProcess(t *testing.T) {
	var s Server
	_, err := s.Start(shell(t, "echo bad flag >&2; exit 3"), "at ", time.Minute)
	require.ErrorContains(t, err, "exit status 3\nbad flag")

	_, err = s.Start(shell(t, "read x"), "at ", time.Millisecond)
	require.ErrorContains(t, err, "deadline exceeded")
	require.False(t, s.Running())

	_, err = s.Start(shell(t, "trap '' TERM; echo at a:1; read x"), "at ", time.Minute)
	require.NoError(t, err)
	require.ErrorContains(t, s.Stop(time.Millisecond), "signal: killed")

	g := Gateway{Dir: t.TempDir(), Program: filepath.Join(t.TempDir(), "missing")}
	require.ErrorContains(t, g.Start(t.Context()), "WEIR_VERSITYGW")
	require.False(t, g.Running())
}
