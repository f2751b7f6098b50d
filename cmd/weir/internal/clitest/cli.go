package clitest

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// Root returns a root command that has only these commands.
func Root(commands ...*cobra.Command) *cobra.Command {
	root := &cobra.Command{Use: "weir"}
	root.AddCommand(commands...)
	cli.PrepareRoot(root)
	return root
}

// Execute runs a command line with input as its standard input, and returns its standard output.
func Execute(root *cobra.Command, input string, args ...string) (string, error) {
	var out strings.Builder
	root.SetIn(strings.NewReader(input))
	root.SetOut(&out)
	root.SetArgs(args)
	err := root.Execute()
	return out.String(), err
}

// CLI runs commands with the same connection flags.
type CLI struct {
	t     *testing.T
	root  func() *cobra.Command
	flags []string
}

// New returns a CLI that calls root for each command line, and appends flags to the line.
func New(t *testing.T, root func() *cobra.Command, flags ...string) CLI {
	return CLI{t: t, root: root, flags: flags}
}

// Try runs a command that may fail.
func (c CLI) Try(input string, args ...string) (string, error) {
	return Execute(c.root(), input, slices.Concat(args, c.flags)...)
}

// Write runs a command that reads input and must succeed.
func (c CLI) Write(input string, args ...string) string {
	c.t.Helper()
	out, err := c.Try(input, args...)
	require.NoError(c.t, err, "weir %v", args)
	return out
}

// Run splits line at spaces, and runs it. The command must succeed.
func (c CLI) Run(line string) string {
	c.t.Helper()
	return c.Write("", strings.Fields(line)...)
}

// Fails splits line at spaces, and runs it. The command's error must contain message.
func (c CLI) Fails(line, message string) {
	c.t.Helper()
	_, err := c.Try("", strings.Fields(line)...)
	require.ErrorContains(c.t, err, message, "weir %s", line)
}

// InNewDirectory keeps the developer's own cluster out of the reach of commands without an address.
func InNewDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{cli.ProfileEnv, "WEIR_BROKER", "HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(name, "")
	}
	require.NoError(t, os.Unsetenv("WEIR_BROKER")) // commands refuse an empty one
}
