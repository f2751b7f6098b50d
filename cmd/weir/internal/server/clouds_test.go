package server

import (
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore/storefile"
)

const notLinkedAdvice = " is not in this binary, which was built with -tags nocloud; " +
	"rebuild without the tag: go build ./cmd/weir"

// storeFiles holds a configuration of each type of store, by file name.
var storeFiles = map[string]string{
	"gcs.yaml":   "type: GCS\nconfig: {bucket: b}\n",
	"azure.yaml": "type: azure\nconfig: {storage_account: a, container: c}\n",
	"oss.yaml":   "type: ALIYUNOSS\nconfig: {bucket: b, endpoint: '127.0.0.1:1'}\n",
	"s3.yaml":    "type: S3\nconfig: {bucket: weir, endpoint: '127.0.0.1:1', access_key: k, secret_key: s}\n",
	"dir.yaml":   "type: FILESYSTEM\nconfig: {directory: store}\n",
}

// amongStoreFiles changes to a new directory that has only storeFiles.
func amongStoreFiles(t *testing.T) {
	clitest.InNewDirectory(t)
	for name, text := range storeFiles {
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
	}
}

func TestNocloudRefusesBeforeWriting(t *testing.T) {
	const (
		server  = "server --listen 127.0.0.1:0 --http 127.0.0.1:0 "
		cluster = server + "--cluster-listen 127.0.0.1:21093 --objstore-config dir.yaml "
		fleet   = "--fleet aws --scale 1..6 --aws-spot-group a "
		mainGCS = "--objstore-config gcs.yaml"
		walGCS  = "--wal-objstore-config gcs.yaml"
		oldGCS  = "--previous-wal-objstore-config gcs.yaml"
		isGCS   = ": store type GCS"
	)
	t.Cleanup(func() { signal.Reset(os.Interrupt, syscall.SIGTERM) }) // a server keeps them for the life of its process
	for _, c := range []struct{ name, line, storeVariable, want string }{
		{"GCS", server + mainGCS, "", mainGCS + isGCS},
		{"Azure", server + "--objstore-config azure.yaml", "", "azure.yaml: store type AZURE"},
		{"OSS", server + "--objstore-config oss.yaml", "", "oss.yaml: store type ALIYUNOSS"},
		{"variable", server, "gcs.yaml", mainGCS + isGCS},
		{"WAL store", server + "--objstore-config dir.yaml --wal object " + walGCS, "", walGCS + isGCS},
		{"previous WAL store", server + "--objstore-config dir.yaml " + oldGCS, "", oldGCS + isGCS},
		{"fsck", "fsck " + mainGCS, "", mainGCS + isGCS},
		{"fsck WAL store", "fsck " + walGCS, "", walGCS + isGCS},
		{"restore", "restore " + mainGCS, "", mainGCS + isGCS},
		{"restore WAL store", "restore --objstore-config dir.yaml " + walGCS, "", walGCS + isGCS},
		{"recover", "recover " + mainGCS, "", mainGCS + isGCS},
		{"recover diskless", "recover --diskless", "gcs.yaml", mainGCS + isGCS},
		{"fleet", cluster + fleet, "", "support for --fleet aws"},
		{"spot notice", cluster + "--aws-metadata", "", "support for --aws-metadata"},
		{"EBS", cluster + "--aws-metadata --volumes-ebs", "", "support for --volumes-ebs and --aws-metadata"},
	} {
		t.Run(c.name, func(t *testing.T) {
			amongStoreFiles(t)
			if c.storeVariable != "" {
				t.Setenv("WEIR_OBJSTORE_CONFIG", c.storeVariable)
			}
			_, err := runWeir(strings.Fields(c.line)...)
			require.ErrorContains(t, err, c.want+notLinkedAdvice)
			entries, err := os.ReadDir(".")
			require.NoError(t, err)
			require.Len(t, entries, len(storeFiles), "the command wrote something")
		})
	}
}

func TestNocloudHasOnlyS3AndDirectories(t *testing.T) {
	amongStoreFiles(t)
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Node: "weir", Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	for name, text := range storeFiles {
		file, err := storefile.Parse([]byte(text))
		require.NoError(t, err, name)
		var none Clouds
		none.warnAboutBucket(h.Log(), file)
		_, loadErr := settings(t, "", "--objstore-config", name)
		_, checkErr := none.CheckStoreFile(file)
		_, openErr := none.openBucketWithin(h, name, "", bucketCallMax)
		for _, err := range []error{loadErr, checkErr, openErr} {
			if name == "s3.yaml" || name == "dir.yaml" {
				require.NoError(t, err, name)
			} else {
				require.ErrorContains(t, err, "store type "+string(file.Type)+notLinkedAdvice)
			}
		}
	}
}
