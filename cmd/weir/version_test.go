package main

import (
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestBuildVersion(t *testing.T) {
	const revision, pseudo = "0123456789abcdef", "v0.0.0-20260101000000-0123456789ab"
	t.Cleanup(func() { stampedVersion = "" })
	for _, c := range []struct{ module, revision, stamp, want string }{
		{"v1.2.3", "", "", "1.2.3"},
		{pseudo, "", "", devVersion},
		{"v1.2.3", revision, "", "1.2.3"},
		{pseudo, revision, "", devVersion},
		{"v0.2.1-0.20260101000000-0123456789ab+dirty", revision, "", devVersion},
		{"(devel)", "", "", devVersion},
		{"(devel)", "", "v2.0.0", "2.0.0"},
	} {
		stampedVersion = c.stamp
		version, commit := buildVersion(&debug.BuildInfo{
			Main: debug.Module{Version: c.module}, Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: c.revision}},
		}, true)
		require.Equal(t, c.want, version, c)
		if c.revision != "" || c.module == pseudo {
			require.Equal(t, revision[:12], commit, c)
		} else {
			require.Empty(t, commit, c)
		}
	}
}

// The upgrade tests, the API check, the changelog and the chart must agree on what is released.
func TestEveryReleaseHasAVersionAndAChangelogEntry(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile("../../" + path)
		require.NoError(t, err)
		return string(text)
	}
	commits := clitest.Submatches(`(?m)^(?:BASELINE|RELEASES) := (?:\$\(BASELINE\) )?(.*)`, read("Makefile"))
	commits = strings.Fields(strings.Join(commits, " "))
	slices.Reverse(commits)
	changelog := read("CHANGELOG.md")
	require.Equal(t, commits, clitest.Submatches(`(?m)^## \d+\.\d+\.\d+ \([0-9-]{10}, commit (\w+)\)$`, changelog))
	require.NotRegexp(t, `(?m)^## `+strings.TrimSuffix(devVersion, "-dev")+` .*commit`, changelog, "raise devVersion")
	require.Contains(t, read("deploy/helm/weir/Chart.yaml"), "\nappVersion: "+devVersion+"\n")
}
