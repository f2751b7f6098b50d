package server

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

func TestANearMissOfAVariableIsRefused(t *testing.T) {
	const logged = "ignoring an unknown"
	for _, c := range []struct{ command, variables, want string }{
		{"server", "WEIR_SASL_MECHANISM=secret", "WEIR_SASL_MECHANISM; did you mean WEIR_SASL_MECHANISMS?"},
		{"server", "WEIR_ACL=true", "WEIR_ACLS?"},
		{"server", "weir_acls=true", "WEIR_ACLS?"},
		{"server", "WEIR_OBJSTORE=secret", "WEIR_OBJSTORE_CONFIG?"},
		{"server", "WEIR_OBJECT_STORE_CONFIG=secret", "WEIR_OBJSTORE_CONFIG?"},
		{"server", "WEIR_DATA_DIR=/d", "WEIR_DATA?"},
		{"server", "WEIR_CONFIG_FILE=f", "WEIR_CONFIG?"},
		{"server", "WEIR_ADOPT_STORE=true", "only as a flag"},
		{"server", "WEIR_PORT=9092 WEIR_HOME=/h WEIR_VERSION=1 WEIR_IMAGE=i WEIR_URL=u WEIR_BROKERS=a", logged},
		{"produce", "WEIR_SASL_MECHANISM=PLAIN", "WEIR_CLIENT_SASL_MECHANISM?"},
		{"produce", "WEIR_BROKERS=a", "WEIR_BROKER?"},
		{"produce", "WEIR_ACL=true", logged},
		{"produce", "WEIR_BROKER=", "the value is empty"},
		{"recover", "WEIR_WAL_OBJSTORE_CONFIG=f WEIR_CLUSTER_LISTEN=a WEIR_SASL_BOOTSTRAP_USER=u", ""},
		{"produce", "WEIR_ACLS=true WEIR_CONFIG=f WEIR_CLIENT_USER=a WEIR_CLIENT_PASSWORD=b HOME=/", ""},
		{"server", "WEIR_CLIENT_TLS_CA=f WEIR_SASL_BOOTSTRAP_PASSWORD=p WEIR_BIN=b WEIR_CLUSTER_TLS_CA=f", ""},
		{"server", "WEIR_SERVICE_HOST=a WEIR_SERVICE_PORT=1 WEIR_BROKER_SERVICE_PORT_KAFKA=1 WEIR_PORT=tcp://a:1 " +
			"WEIR_0_PORT_9092_TCP=tcp://a:1 WEIR_PORT_9092_TCP_ADDR=a WEIR_HTTP_PORT=tcp://a:1", ""},
	} {
		cmd, _, err := rootCommand().Find([]string{c.command})
		require.NoError(t, err)
		require.NoError(t, cmd.ParseFlags(nil))
		var log strings.Builder
		err = cli.CheckVariables(slog.New(slog.NewTextHandler(&log, nil)), cmd, strings.Fields(c.variables))
		if c.want == "" || c.want == logged {
			require.NoError(t, err, c.variables)
			require.Equal(t, c.want == logged, strings.Contains(log.String(), logged), c.variables)
			continue
		}
		require.ErrorContains(t, err, c.want, c.variables)
		require.NotContains(t, err.Error(), "secret")
	}
}

func TestPathsExpandTheHomeDirectoryUnlessTheyExistAsWritten(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", "/home/a")
	t.Setenv("WEIR_OBJSTORE_CONFIG", "$HOME/store.yaml")
	c, err := settings(t, "data: ~/x\nlistener: ['SSL://127.0.0.1:1?cert=~/c&key=~/k']", "--notice-file=~/n")
	require.NoError(t, err)
	require.Equal(t, []string{"/home/a/x", "/home/a/store.yaml", "/home/a/n", "/home/a/c"},
		[]string{c.Data, c.ObjStore, c.NoticeFile, c.listeners.specs[1].files.Cert})

	require.NoError(t, os.MkdirAll(filepath.Join("~", "x"), 0o755))
	c, err = settings(t, "data: ~/x")
	require.NoError(t, err)
	require.Equal(t, "~/x", c.Data, "an earlier release stored its data there")
	require.NoError(t, os.Mkdir("null", 0o755))
	_, err = settings(t, "data: null")
	require.ErrorContains(t, err, "write ./null")
}

func TestNoSettingTakesNullOrAMapping(t *testing.T) {
	serverCommand("", Clouds{}).Flags().VisitAll(func(f *pflag.Flag) {
		for _, value := range []string{"null", "~", "NULL", "{a: b}", "[null]", "[[a]]"} {
			_, err := settings(t, "\n"+f.Name+": "+value)
			require.ErrorContains(t, err, "line 2: ", "%s: %s", f.Name, value)
		}
	})
	for file, want := range map[string]string{
		"data:":              "data has no value",
		"data: |\n  x\n":     "on one line",
		"data: ~bob/x":       "absolute path",
		"data: /x/${POD}":    "not expanded",
		"acl: true":          "did you mean acls?",
		"- data":             "expected settings of the form",
		"data: a\n\thttp: b": "indented with a tab",
	} {
		_, err := settings(t, file)
		require.ErrorContains(t, err, want, file)
	}
	c, err := settings(t, "http: ''\ndata: 'null'\nlisten: &a 127.0.0.1:1\nadvertise: *a")
	require.NoError(t, err)
	require.Equal(t, []string{"", "null", "127.0.0.1:1"}, []string{c.HTTP, c.Data, c.Advertise})
}
