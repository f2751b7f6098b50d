package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/metadata"
)

func TestReleasedStandaloneDataGrowsIntoACluster(t *testing.T) {
	for _, f := range fixtures() {
		if f.nodes > 1 {
			continue
		}
		t.Run(f.name(), func(t *testing.T) {
			t.Parallel()
			dir := f.unpack(t)
			f.nodes = 2
			require.NoError(t, os.WriteFile(filepath.Join(dir, "addresses"), []byte("first:1 second:1"), 0o644))
			nodes, stop := f.start(t, dir)
			for _, n := range nodes {
				require.Eventually(t, func() bool { return knowsEndpoints(n, nodes) }, upgradeTimeout, 10*time.Millisecond)
			}
			h := fixtureHost(t, dir, "")
			require.NoError(t, nodes[0].Broker().Drain(h.Root(), h.Now().Add(upgradeTimeout)))
			c := newEventsClient(t, []string{nodes[1].Advertised()})
			c.requireRecords(fixtureRecords)
			for group, offset := range fixtureGroups {
				c.requireCommitted(group, offset)
			}
			requireLevel(t, nodes[1], metadata.LevelNewest)
			require.NoError(t, c.produce(fixtureRecords, fixtureRecords+5))
			c.requireRecords(fixtureRecords + 5)
			c.Close()
			stop()
			requireCleanFsck(t, dir, f.nodes)
		})
	}
}
