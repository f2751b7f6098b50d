//go:build integration

package awsfleet

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const fakeRelease = `
for arch in amd64 arm64; do
	name=weir-1.2.3-linux-$arch
	mkdir -p $name/deploy/aws
	echo $arch >$name/weir
	echo script >$name/deploy/aws/start-weir
	tar -czf $name.tar.gz $name
done
sha256sum weir-*.tar.gz >SHA256SUMS
printf '#!/bin/sh\necho "$4 $(cat "$3")"\n' >aws
chmod +x aws
`

func TestTemplateUploadsOnlyAVerifiedRelease(t *testing.T) {
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "/bin/bash", "-ec", fakeRelease)
	build.Dir = dir
	require.NoError(t, build.Run())
	sums, err := os.ReadFile(filepath.Join(dir, "SHA256SUMS"))
	require.NoError(t, err)
	p := loadTemplate(t, testRegion, "10.90")
	p.values["ReleaseUrl"] = serve(t, http.FileServer(http.Dir(dir)).ServeHTTP) + "/SHA256SUMS"
	upload := func(checksum [sha256.Size]byte) (string, error) {
		p.values["ReleaseSha256"] = fmt.Sprintf("%x", checksum)
		command := p.Outputs["UploadCommand"]["Value"]
		cmd := exec.CommandContext(t.Context(), "/bin/bash", "-c", p.text(&command))
		cmd.Dir = "../../../.."
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	requireRefused := func(checksum [sha256.Size]byte) {
		out, err := upload(checksum)
		require.Error(t, err)
		require.Regexp(t, `^[^\n]*so nothing was uploaded\n$`, out)
	}

	out, err := upload(sha256.Sum256(sums))
	require.NoError(t, err, out)
	require.Equal(t,
		"s3://setupbucket/start-weir script\ns3://setupbucket/weir amd64\ns3://setupbucket/weir-arm64 arm64\n", out)
	requireRefused(sha256.Sum256(nil))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "weir-1.2.3-linux-arm64.tar.gz"), []byte("altered"), 0o600))
	requireRefused(sha256.Sum256(sums))
}
