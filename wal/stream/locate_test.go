package stream

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// manifestTree is a catalog whose manifests have four children each, down to data objects of one offset. An expansion
// takes a millisecond.
type manifestTree struct {
	Catalog
	h          host.Host
	lost       string // the key of a manifest that cannot be read, or of a child that its manifest does not list
	expansions int
}

func treeNode(start, end int64) Location {
	return Location{Key: fmt.Sprint(start, "-", end), Start: start, End: end, Manifest: end-start > 1}
}

func (m *manifestTree) Expand(sc *host.Scope, _ ID, loc Location) ([]Location, error) {
	m.expansions++
	if loc.Key == m.lost {
		return nil, ErrStore
	}
	var children []Location
	step := (loc.End - loc.Start) / 4
	for start := loc.Start; start < loc.End; start += step {
		if child := treeNode(start, start+step); child.Manifest || child.Key != m.lost {
			children = append(children, child)
		}
	}
	return children, m.h.Sleep(sc, time.Millisecond)
}

func TestReadAheadExpandsEachManifestOnce(t *testing.T) {
	for _, row := range []struct {
		name, lost string
		from       int64
		n          int
		wait       time.Duration

		wantEnd        int64
		wantExpansions int
	}{
		{name: "the whole tree", n: 100, wait: time.Hour, wantEnd: 64, wantExpansions: 1 + 4 + 16},
		{name: "a run across two branches", from: 14, n: 5, wait: time.Hour, wantEnd: 19, wantExpansions: 1 + 2 + 2},
		{name: "no time for a second leaf", from: 1, n: 100, wantEnd: 4, wantExpansions: 3},
		{name: "an unreadable manifest", lost: "4-8", n: 100, wait: time.Hour, wantEnd: 4, wantExpansions: 4},
		{name: "a gap", lost: "6-7", n: 100, wait: time.Hour, wantEnd: 6, wantExpansions: 4},
	} {
		t.Run(row.name, func(t *testing.T) {
			tree := &manifestTree{lost: row.lost}
			var got, want []Location
			w := sim.New(sim.Config{Seed: 1})
			require.NoError(t, w.Do(w.Machine("b1"), func(h host.Host, sc *host.Scope) error {
				tree.h = h
				e := &Engine{h: h, cat: tree}
				got = e.locateRun(sc, 1, treeNode(0, 64), row.from, row.n, h.Now().Add(row.wait))
				return nil
			}))
			require.NoError(t, w.Close())
			for offset := row.from; offset < row.wantEnd; offset++ {
				want = append(want, treeNode(offset, offset+1))
			}
			require.Equal(t, want, got)
			require.Equal(t, row.wantExpansions, tree.expansions)
		})
	}
}
