package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

func TestAnUnsetVariableOfAScriptSelectsNoDefault(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, args := range [][]string{
		{"init", "127.0.0.1", "--objstore-config", ""},
		{"group", "reset", "g", "--to", "end", "--topic", "", "--broker", "127.0.0.1:1"},
		{"recover", "--objstore-config", ""},
	} {
		_, err := runWeir(args...)
		require.ErrorIs(t, err, cli.ErrEmptySetting, args)
	}
}
