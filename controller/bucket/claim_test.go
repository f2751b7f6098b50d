package bucket

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// Two clones of a cluster register the same broker epoch with different nonces.
func TestOnlyOneCloneClaimsAnEpoch(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	defer func() { require.NoError(t, w.Close()) }()
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, sc *host.Scope) error {
		b := Bucket{Host: h, Store: WithRetry(h, w.Store(h), objectstore.Policy{}), Cluster: testID}
		assert.NoError(t, b.PutClaim(sc, 1, Claim{Nonce: "first"}))
		assert.ErrorIs(t, b.PutClaim(sc, 1, Claim{Nonce: "second"}), ErrStale)
		assert.NoError(t, b.PutClaim(sc, 1, Claim{Nonce: "first"}), "a retry")
		return nil
	}))
}
