package repocheck

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// packagesMax bounds the packages outside the standard library that a build compiles. Every program that imports
// weirtest pays for its dependencies, and every first build of the server for those of cmd/weir.
var packagesMax = map[string]int{"./weirtest": 174, "./cmd/weir": 934}

func TestBuildsStaySmall(t *testing.T) {
	for root, limit := range packagesMax {
		const format = "{{if not .Standard}}{{.ImportPath}}{{end}}"
		cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", format, root)
		cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0") // the same count on every machine
		cmd.Stderr = t.Output()
		out, err := cmd.Output()
		require.NoError(t, err)
		packages := strings.Fields(string(out))
		require.Contains(t, packages, modulePath+"/broker")
		require.LessOrEqual(t, len(packages), limit,
			"%s imports too many packages: keep the new dependency in an adapter, or raise packagesMax", root)
	}
}
