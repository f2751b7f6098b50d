package repocheck

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const nocloudBuild = "-tags nocloud ./cmd/weir"

// dependencies lists the packages outside the standard library that a build with these arguments compiles.
func dependencies(t *testing.T, build string) []string {
	const format = "{{if not .Standard}}{{.ImportPath}}{{end}}"
	args := append([]string{"list", "-deps", "-f", format}, strings.Fields(build)...)
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH=amd64", "CGO_ENABLED=0") // the same list on every machine
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	require.NoError(t, err)
	packages := strings.Fields(string(out))
	require.Contains(t, packages, modulePath+"/broker")
	return packages
}

func TestOnlyTheDefaultBuildLinksCloudSDKs(t *testing.T) {
	clouds := []string{
		modulePath + "/objectstore/thanosstore", modulePath + "/controller/elastic/fleet/awsfleet",
		"cloud.google.com/go/storage", "github.com/aws/aws-sdk-go-v2/service/ec2",
	}
	require.Subset(t, dependencies(t, "./cmd/weir"), clouds)
	for _, build := range []string{nocloudBuild, "-test ./cmd/weir/internal/..."} {
		for _, p := range dependencies(t, build) {
			require.NotContains(t, clouds, p, "%s imports %s: pass it in through server.Clouds", build, p)
		}
	}
}
