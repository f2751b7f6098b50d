package main

import (
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBuildVersion(t *testing.T) {
	const revision, pseudo = "0123456789abcdef", "v0.0.0-20260101000000-0123456789ab"
	t.Cleanup(func() { stampedVersion = "" })
	for _, c := range []struct{ module, revision, stamp, want string }{
		{"v1.2.3", "", "", "1.2.3"},
		{pseudo, "", "", pseudo[1:]},
		{"v1.2.3", revision, "", "1.2.3"},
		{pseudo, revision, "", devVersion},
		{"(devel)", "", "", devVersion},
		{"(devel)", "", "v2.0.0", "2.0.0"},
	} {
		stampedVersion = c.stamp
		version, commit := buildVersion(&debug.BuildInfo{
			Main: debug.Module{Version: c.module}, Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: c.revision}},
		}, true)
		require.Equal(t, c.want, version, c)
		require.Equal(t, c.revision[:min(12, len(c.revision))], commit, c)
	}
}
