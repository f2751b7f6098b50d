package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

func TestAConfigurationFileWithoutSettingsIsRefused(t *testing.T) {
	file := filepath.Join(t.TempDir(), "weir.yaml")
	for _, text := range []string{"", " \r\n", "\ufeff", "# acls: true\n", "---\n", "{}", "null"} {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		_, err := settings(t, "", "--config", file)
		require.ErrorContains(t, err, "weir.yaml has no settings", "%q", text)
	}
	t.Setenv("WEIR_CONFIG", "")
	_, err := settings(t, "")
	require.ErrorIs(t, err, cli.ErrEmptySetting)
}

func TestNoSettingIsEmptyUnlessThatMeansNone(t *testing.T) {
	serverCommand("", Clouds{}).Flags().VisitAll(func(f *pflag.Flag) {
		if cli.FlagOnly[f.Name] || f.Name == anonymousFlag { // --allow-anonymous= allows nothing
			return
		}
		t.Run(f.Name, func(t *testing.T) {
			_, err := settings(t, f.Name+":")
			require.ErrorContains(t, err, "line 1: "+f.Name+" has no value")
			_, inFile := settings(t, f.Name+`: ""`)
			_, asFlag := settings(t, "", "--"+f.Name+"=")
			t.Setenv(cli.VariableName(f.Name), "")
			_, asVariable := settings(t, "")
			meansNone := f.Name == "http" || f.Name == "gossip-listen" || f.Name == "rack"
			for i, err := range []error{inFile, asFlag, asVariable} {
				require.Equal(t, meansNone, err == nil, "way %d: %v", i, err)
			}
		})
	})
}

func TestAURLIsNoDataDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, url := range []string{"s3://orders/weir", "s3:/orders", "gs://orders", "file:///orders", "https://a/b"} {
		_, err := settings(t, "", "--data", url)
		require.ErrorContains(t, err, "--objstore-config", url)
	}
	require.NoError(t, os.MkdirAll("s3:/orders/node", 0o755))
	_, err := settings(t, "", "--data", "s3://orders")
	require.Error(t, err)
	require.NoError(t, os.WriteFile("s3:/orders/node/identity", nil, 0o600))
	_, err = settings(t, "", "--data", "s3://orders")
	require.NoError(t, err, "a server has stored its data there")
}

func TestTheDefaultWALOfAClusterOutlivesItsMachine(t *testing.T) {
	const bucket = "--objstore-config file:///bucket "
	const member = bucket + "--cluster-listen 127.0.0.1:1 --join 127.0.0.1:2 "
	for args, want := range map[string]string{
		"":                              WALOnVolume,
		bucket:                          WALOnVolume,
		member:                          WALOfObjects,
		member + "--roles broker":       WALOfObjects,
		member + "--roles controller":   WALOnVolume,
		member + "--volumes /shared":    WALOnVolume,
		member + "--volumes-exec /prog": WALOnVolume,
		member + "--wal volume":         WALOnVolume,
	} {
		c, err := settings(t, "", strings.Fields(args)...)
		require.NoError(t, err, args)
		require.Equal(t, want, c.WAL, args)
	}
}

func TestANewServerForOtherMachinesNeedsADurableDirectory(t *testing.T) {
	defer func(saved map[uint32]struct{ name, lostWhen string }) { volatileFS = saved }(volatileFS)
	dir := t.TempDir()
	var st unix.Statfs_t
	require.NoError(t, unix.Statfs(dir, &st))
	volatileFS = map[uint32]struct{ name, lostWhen string }{uint32(st.Type): {"tmpfs", "the machine restarts"}}

	const public = "--listen 0.0.0.0:1 --advertise h:1 "
	const broker = public + "--cluster-listen 127.0.0.1:2 --join 127.0.0.1:3 --roles broker "
	for args, refused := range map[string]bool{
		"":                                 false,
		public:                             true,
		public + "--diskless --wal object": false,
		broker:                             false,
		broker + "--wal volume":            true,
	} {
		c, err := settings(t, "data: "+dir+"\nobjstore-config: file:///bucket", strings.Fields(args)...)
		require.NoError(t, err, args)
		require.NoError(t, c.checkVolatile(slog.New(slog.DiscardHandler)), "its store is no more durable")
		c.storeIsDurable = true
		require.Equal(t, refused, c.checkVolatile(slog.New(slog.DiscardHandler)) != nil, args)
	}
}
