package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/node"
)

func TestClusterIDHasTwoSpellings(t *testing.T) {
	id := metadata.UUID{0xfb, 2, 3}
	for _, text := range []string{id.String(), id.Base64()} {
		got, err := parseClusterID(text)
		require.NoError(t, err)
		require.Equal(t, id, got)
	}
	_, err := parseClusterID("prod")
	require.ErrorContains(t, err, `--cluster-id "prod"`)
}

func TestRestoreFromAnEmptyStoreFails(t *testing.T) {
	cmd := rootCommand()
	cmd.SetArgs([]string{"restore", "--data", t.TempDir()})
	require.ErrorIs(t, cmd.Execute(), node.ErrNoSnapshot)
}
