package quota

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestUseIsTheLargestShareOfAnyQuota(t *testing.T) {
	at := func(seconds int) host.Time { return host.Time(time.Duration(seconds) * time.Second) }
	var ledger Ledger
	require.Zero(t, ledger.Use(at(100)))
	light := ledger.bucket(at(100), bucketKey{kind: Produce, rate: 1000})
	heavy := ledger.bucket(at(100), bucketKey{kind: Fetch, rate: 100})
	light.Charge(at(101), 500)
	heavy.Charge(at(102), 300)
	require.InDelta(t, 0.6, ledger.Use(at(105)), 1e-9)
	require.InDelta(t, 0.6, ledger.Use(at(105)), 1e-9, "a second poll at once")
	require.Zero(t, ledger.Use(at(110)))

	heavy.Charge(at(110), 3000)
	require.InDelta(t, 6, ledger.Use(at(115)), 1e-9)
	require.InDelta(t, 1, ledger.Use(at(120)), 1e-9, "while the client is throttled")
	require.Zero(t, ledger.Use(at(135)))
}
