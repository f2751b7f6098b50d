//go:build integration

package weirtest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const outsideTest = `//go:build custom

package app

import (
	"testing"

	"github.com/weirmq/weir/weirtest"
)

func TestStart(t *testing.T) { weirtest.Start(t).CreateTopic("orders", 1) }

func TestOrders(t *testing.T) {
	t.Run("it's [a|b] $HOME/c", func(t *testing.T) {
		t.Parallel()
		weirtest.Simulate(t, weirtest.Scenario{Run: func(s *weirtest.Sim) {
			s.Produce(0, 10)
			s.Kill(s.Leader(0))
			if s.Consume(0); s.Seed() == 2 {
				t.Errorf("planted failure")
			}
		}})
	})
	t.Run("other", func(t *testing.T) {})
}
`

func TestAnOutsideModuleReplaysAFailure(t *testing.T) {
	root, err := filepath.Abs("..")
	require.NoError(t, err)
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		return string(text)
	}
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "app"), 0o750))
	for name, text := range map[string]string{
		"go.mod": strings.Replace(read("go.mod"), "github.com/weirmq/weir", "example.com/outside", 1) +
			"require github.com/weirmq/weir v0.0.0\nreplace github.com/weirmq/weir => " + root + "\n",
		"go.sum": read("go.sum"), "app/app_test.go": outsideTest,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	shell := func(command string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	deps, err := shell("go list -deps github.com/weirmq/weir/weirtest")
	require.NoError(t, err, deps)
	require.NotRegexp(t, `(?i)aws|azure|aliyun|minio|thanos|cloud\.google|/grpc\b|prometheus|memberlist`, deps)

	first, err := shell("go test -tags custom ./...")
	require.Error(t, err, first)
	require.NotContains(t, first, "TestStart")
	command := regexp.MustCompile(`WEIRTEST_SEED=2 go test .*`).FindString(first)
	run := regexp.MustCompile(`seed 2: .* trace hash \w+`).FindString(first)
	require.NotEmpty(t, command, first)
	require.NotEmpty(t, run, first)
	t.Log(command)

	replay, err := shell(command)
	require.Error(t, err, replay)
	require.Contains(t, replay, "planted failure")
	require.Contains(t, replay, run)
	require.NotRegexp(t, "seed 1|TestStart|TestOrders/other", replay)
}
