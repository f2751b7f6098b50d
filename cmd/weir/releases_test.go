package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryReleaseOfTheMakefileHasFixtures(t *testing.T) {
	makefile, err := os.ReadFile("../../Makefile")
	require.NoError(t, err)
	variable := func(name string) string {
		match := regexp.MustCompile(`(?m)^` + name + ` *:= *(.*)$`).FindSubmatch(makefile)
		require.NotNil(t, match, "the Makefile does not set %s", name)
		return string(match[1])
	}
	want := strings.Fields(strings.ReplaceAll(variable("RELEASES"), "$(BASELINE)", variable("BASELINE")))
	var commits []string
	for _, r := range releases {
		commits = append(commits, r.commit)
	}
	require.Equal(t, want, commits, `see "Freeze a release" in CONTRIBUTING.md`)
}
