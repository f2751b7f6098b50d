package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

// TestMain makes the test binary the weir command when it is called by that name, which spares the tutorial a build.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "weir" {
		main()
		return
	}
	m.Run()
}

// TestTutorial types the commands of the page's console blocks into one shell, and compares their standard output
// with the page's. Spacing is ignored, and "..." stands for any text.
func TestTutorial(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/tutorial.md")
	require.NoError(t, err)
	blocks := clitest.Submatches("(?s)```console(\n.*?)```", string(page))
	require.NotEmpty(t, blocks)
	shell := startTutorialShell(t)
	for _, block := range blocks {
		for _, step := range strings.Split(block, "\n$ ")[1:] {
			command, want, _ := strings.Cut(step, "\n")
			pattern := strings.ReplaceAll(regexp.QuoteMeta(clitest.SingleSpaced(want)), `\.\.\.`, ".*")
			require.Regexp(t, "^"+pattern+"$", clitest.SingleSpaced(shell.run(t, command)), command)
		}
	}
}

type tutorialShell struct {
	in  io.Writer
	out *bufio.Scanner
}

// startTutorialShell starts a shell in an empty directory. Its servers use a free port and the smallest sizes.
// WEIR_BIN names another binary to test.
func startTutorialShell(t *testing.T) tutorialShell {
	self, err := os.Executable()
	require.NoError(t, err)
	bin, addr := t.TempDir(), clitest.FreeAddr(t)
	require.NoError(t, os.Symlink(cmp.Or(os.Getenv("WEIR_BIN"), self), filepath.Join(bin, "weir")))

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	cmd := exec.CommandContext(ctx, "sh")
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	cmd.Env = []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"), "WEIR_LISTEN=" + addr, "WEIR_BROKER=" + addr, "WEIR_HTTP=",
		"WEIR_MEMORY=256MiB", "WEIR_WAL_SIZE=64MiB", "WEIR_METADATA_SIZE=64MiB",
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // so that a failure also ends the server
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait()
		if log, err := os.ReadFile(filepath.Join(cmd.Dir, "server.log")); err == nil && t.Failed() {
			t.Logf("server.log:\n%s", log)
		}
	})
	return tutorialShell{in, bufio.NewScanner(out)}
}

// run returns the output of a command, which must succeed. For a background command it waits for the first line.
func (s tutorialShell) run(t *testing.T, command string) string {
	const statusPrefix = "exit status: "
	_, err := fmt.Fprintf(s.in, "%s\necho %s$?\n", command, statusPrefix)
	require.NoError(t, err)
	var output strings.Builder
	for ended := false; !ended || strings.HasSuffix(command, "&") && output.Len() == 0; {
		require.True(t, s.out.Scan(), "the shell ended during %s", command)
		if status, ok := strings.CutPrefix(s.out.Text(), statusPrefix); ok {
			require.Equal(t, "0", status, "exit status of %s", command)
			ended = true
			continue
		}
		output.WriteString(s.out.Text() + "\n")
	}
	return output.String()
}
