package main

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

// devVersion is the release this source tree is on its way to.
const devVersion = "0.8.0-dev"

// stampedVersion and stampedCommit are set with -ldflags -X by builds that have no git history, such as the image's.
var stampedVersion, stampedCommit string

// pseudoVersion matches the time and commit that Go appends to the latest tag for a commit that has no tag itself.
var pseudoVersion = regexp.MustCompile(`[.-][0-9]{14}-([0-9a-f]{12})`)

var version, commit = buildVersion(debug.ReadBuildInfo())

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version, the commit and the Go version",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			fmt.Fprintln(cmd.OutOrStdout(), versionLine())
			return nil
		},
	}
}

// buildVersion prefers the linker's stamps, then the module version that go install or a tagged checkout records.
func buildVersion(info *debug.BuildInfo, ok bool) (version, commit string) {
	if ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				commit = s.Value
			}
		}
		if untagged := pseudoVersion.FindStringSubmatch(info.Main.Version); untagged != nil {
			commit = cmp.Or(commit, untagged[1])
		} else if info.Main.Version != "(devel)" {
			version = info.Main.Version
		}
	}
	commit = cmp.Or(stampedCommit, commit)
	return strings.TrimPrefix(cmp.Or(stampedVersion, version, devVersion), "v"), commit[:min(len(commit), 12)]
}

func versionLine() string {
	source := ""
	if commit != "" {
		source = "commit " + commit + ", "
	} else if version == devVersion {
		source = "unknown commit, "
	}
	return fmt.Sprintf("weir %s (%s%s, %s/%s)", version, source, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}
