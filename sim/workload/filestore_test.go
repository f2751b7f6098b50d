package workload

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestASeedWithTheFileStoreKeepsItsObjectsOnTheDisk(t *testing.T) {
	seed := uint64(1)
	for !Draw(seed).Node.FileStore {
		seed++
	}
	o := Options{Seed: seed}
	r := newRun(o, o.Plan(Draw), false)
	res := r.whole()
	require.NoError(t, res.Err)
	require.Positive(t, res.Objects)
	require.Positive(t, res.Restarts)
	require.NotEmpty(t, r.objectKeys())
	require.Empty(t, r.w.Objects())
}
