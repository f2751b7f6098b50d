package main

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func writeFiles(t *testing.T, dir string, files map[string]string) {
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o750))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
}

func TestThePlaceholderHasTheModulesMajorVersion(t *testing.T) {
	for path, want := range map[string]string{
		"shop": "v0.0.0", "example.com/shop": "v0.0.0", "example.com/shop/v3": "v3.0.0", "example.com/v2ray": "v0.0.0",
	} {
		require.Equal(t, want, placeholderVersion(path), path)
	}
}

func TestAWrongDirectoryIsRefusedAndLeftAlone(t *testing.T) {
	dir := t.TempDir()
	require.ErrorContains(t, run(dir, false, io.Discard), "name the directory that has the service's go.mod")
	require.ErrorContains(t, run("../..", false, io.Discard), "that is weir's own module")

	writeFiles(t, dir, map[string]string{"go.mod": "module shop\n", "shop.go": "package shop\n"})
	require.ErrorContains(t, run(dir, true, io.Discard), "simtest")
	require.NoDirExists(t, filepath.Join(dir, testDirectory))

	writeFiles(t, dir, map[string]string{"simtest/mine.go": "package simtest\n"})
	require.ErrorContains(t, run(dir, false, io.Discard), "is not the module shop/simtest")
	entries, err := os.ReadDir(filepath.Join(dir, testDirectory))
	require.NoError(t, err)
	require.Len(t, entries, 1)
}
