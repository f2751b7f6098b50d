package main

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestEveryStoreFlagRefusesABadURLBeforeWritingAnything(t *testing.T) {
	clitest.InNewDirectory(t)
	const server = "server --listen 127.0.0.1:0 --http 127.0.0.1:0 --wal object "
	for _, c := range []struct{ command, flag string }{
		{server, "--objstore-config"},
		{server, "--wal-objstore-config"},
		{server, "--previous-wal-objstore-config"},
		{"restore --data new ", "--objstore-config"},
		{"fsck --diskless ", "--objstore-config"},
		{"recover --diskless ", "--objstore-config"},
		{"init localhost ", "--objstore-config"},
	} {
		_, err := newCLI(t).Try("", strings.Fields(c.command+c.flag+" s3://id:$hunter2@logs/weir")...)
		require.ErrorContains(t, err, c.flag+": the URL has an @", c.command)
		require.NotContains(t, err.Error(), "hunter2")
		written, err := os.ReadDir(".")
		require.NoError(t, err)
		require.Empty(t, written, c.command)
	}
}

func TestInitGivesEachNodeTheSettingsOfAURL(t *testing.T) {
	clitest.InNewDirectory(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "hunter2")
	out := newCLI(t).Run("init localhost --objstore-config s3://logs/weir?endpoint=http://127.0.0.1:1")
	require.Contains(t, out, "each node looks in its own environment")
	store, err := os.ReadFile("weir-cluster/node-1/store.yaml")
	require.NoError(t, err)
	require.Contains(t, string(store), "endpoint: 127.0.0.1:1")
	require.NotContains(t, out+string(store), "hunter2")
}

func TestTheCloudAdaptersAcceptTheSettingsOfAURL(t *testing.T) {
	t.Setenv("AZURE_STORAGE_CONNECTION_STRING", "")
	t.Setenv("OSS_ACCESS_KEY_ID", "id")
	t.Setenv("OSS_ACCESS_KEY_SECRET", "secret")
	for _, url := range []string{"gs://logs/weir", "az://logs/weir?account=acme", "oss://logs/weir?region=cn-beijing"} {
		clitest.InNewDirectory(t)
		line := "init localhost --objstore-config " + url // it checks the settings, and sends no request
		if linkedClouds().CheckStore == nil {
			newCLI(t).Fails(line, "is not in this binary")
			continue
		}
		newCLI(t).Run(line)
		require.FileExists(t, "weir-cluster/node-1/store.yaml")
	}
}
