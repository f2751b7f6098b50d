package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/testtier"
)

func TestReleasedStandaloneDataGrowsIntoACluster(t *testing.T) {
	for _, f := range testtier.Sample(5, fixtures()) {
		if f.nodes > 1 {
			continue
		}
		t.Run(f.name(), func(t *testing.T) {
			t.Parallel()
			dir := f.unpack(t)
			f.nodes = 2
			f.converts = true
			require.NoError(t, os.WriteFile(filepath.Join(dir, "addresses"), []byte("first:1 second:1"), 0o644))
			o := f.start(t, dir)
			nodes := o.nodes
			h := fixtureHost(t, dir, "")
			require.NoError(t, nodes[0].Broker().Drain(h.Root(), h.Now().Add(upgradeTimeout)))
			c := o.client(t, nodes[1])
			c.requireRecords(fixtureRecords)
			for group, offset := range fixtureGroups {
				c.requireCommitted(group, offset)
			}
			requireLevel(t, nodes[1], metadata.LevelNewest)
			require.NoError(t, c.produce(fixtureRecords, fixtureRecords+5))
			c.requireRecords(fixtureRecords + 5)
			o.requireFeatures(c)
			c.Close()
			o.stop()
			requireCleanFsck(t, dir, f.nodes, f.zonalArgs(t, dir)...)
		})
	}
}
