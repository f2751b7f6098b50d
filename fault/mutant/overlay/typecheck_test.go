package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault/mutant/internal/edited"
)

func TestTheEditsTypeCheck(t *testing.T) {
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	files, err := mutate(os.DirFS(root), root)
	require.NoError(t, err)
	require.NoError(t, edited.TypeCheck(root, files), "with the edits of fault/mutant/edits")

	mistyped := map[string]string{"wal/mistyped.go": "package wal\n\nvar _ int = Position(1)\n"}
	require.ErrorContains(t, edited.TypeCheck(root, mistyped), "wal/mistyped.go:3")
}
