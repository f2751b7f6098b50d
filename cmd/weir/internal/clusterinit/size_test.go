package clusterinit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClientsLingerForAQuarterOfTheWALsInterval(t *testing.T) {
	for name, c := range map[string]struct{ hosts, store, wal, budget, size, want string }{
		"the default budget":   {hosts: "a b c", store: bucket, want: "25"},
		"a lower budget":       {hosts: "a b c", store: bucket, budget: "5", want: "50"},
		"one node":             {hosts: "a", store: bucket, wal: WALObject, want: "25"},
		"a size":               {hosts: "a b c", store: bucket, size: "small", want: "125"},
		"a size with a budget": {hosts: "a b c", store: bucket, size: "small", budget: "10", want: "25"},
		"no budget":            {hosts: "a b c", store: bucket, budget: "none"},
		"a volume":             {hosts: "a b c", store: bucket, wal: WALVolume},
		"a directory":          {hosts: "localhost", wal: WALObject},
	} {
		o := options(t, c.hosts, c.store)
		o.WAL = c.wal
		o.Budget = c.budget
		o.Size = c.size
		_, err := Create(o)
		require.NoError(t, err, name)
		for _, file := range []string{javaFile, librdkafkaFile} {
			_, rest, _ := strings.Cut(contents(t, o.Dir)["client/"+file], "\nlinger.ms=")
			linger, _, _ := strings.Cut(rest, "\n")
			require.Equal(t, c.want, linger, name)
		}
	}
}

func TestAResizeChangesOnlyTheSizesLines(t *testing.T) {
	o := options(t, "a b c", bucket)
	o.Budget = "7"
	o.Retention = "1d"
	_, err := Create(o)
	require.NoError(t, err)
	require.NotContains(t, contents(t, o.Dir)["client/"+javaFile], "batch.size")
	edited := contents(t, o.Dir)["node-1/"+ConfigFile] + "upload-age: 30s"
	require.NoError(t, os.WriteFile(filepath.Join(o.Dir, "node-1", ConfigFile), []byte(edited), 0o600))
	require.NoError(t, os.RemoveAll(filepath.Join(o.Dir, "node-3")))

	resize := func(size string) (Result, map[string]string) {
		result, err := Resize(Options{Dir: o.Dir, Size: size, ValidFor: o.ValidFor, Now: o.Now})
		require.NoError(t, err)
		return result, contents(t, o.Dir)
	}
	result, small := resize("small")
	require.Contains(t, result.Warnings, "node-3/weir.yaml is missing; if it is still in use, set these in it: "+
		"memory: 896MiB, wal-budget: 2, gather-leaders-below: 3MiB, machine: t4g.small")
	require.Equal(t, strings.Replace(edited, "wal-budget: 7\n", "", 1)+"\n\n"+sizeHelp+
		"memory: 896MiB\nwal-budget: 2\ngather-leaders-below: 3MiB\nmachine: t4g.small\n", small["node-1/"+ConfigFile])
	require.Contains(t, small["client/"+javaFile], "\nbatch.size=262144\n")
	require.Contains(t, small["client/"+javaFile], "\nrequest.timeout.ms=5000\n")

	_, large := resize("large")
	require.NotContains(t, large["node-2/"+ConfigFile], "gather")
	require.Equal(t, 1, strings.Count(large["client/"+librdkafkaFile], "linger.ms"))
	_, again := resize("small")
	require.Equal(t, small, again)
	info, err := os.Stat(filepath.Join(o.Dir, "client", javaFile))
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o600), info.Mode())

	_, err = Add(Options{Dir: o.Dir, Hosts: []string{"d"}, ValidFor: o.ValidFor, Now: o.Now, CheckCloud: o.CheckCloud})
	require.NoError(t, err)
	require.Regexp(t, `(?s)\nretention: 1d\n.*\nwal-budget: 2\n`, contents(t, o.Dir)["node-4/"+ConfigFile])
}

func TestABadSizeIsRefused(t *testing.T) {
	for size, want := range map[string]string{"tiny": "choose one of small, medium, large", "small": "--wal volume"} {
		o := options(t, "a b c", bucket)
		o.WAL = WALVolume
		o.Size = size
		_, err := Create(o)
		require.ErrorContains(t, err, want)
	}
}
