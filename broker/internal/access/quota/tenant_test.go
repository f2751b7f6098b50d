package quota

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

func TestATenantsRateIsSharedAndAppliesBesideAUsers(t *testing.T) {
	a, b := tenant.NamespaceOf("a"), tenant.NamespaceOf("b")
	table := &Table{
		Rates:   map[Entity]Rates{{ClientID: Name{true, "app"}}: {Produce: 1000}},
		tenants: map[tenant.Namespace]Rates{a: {Produce: 100}},
	}
	var ledger Ledger
	now := host.Time(time.Hour)
	bucket := func(c Client) *Bucket { return ledger.Limits(now, table, c)[Produce] }

	require.InDelta(t, 100, bucket(Client{"u", "app", a}).Rate(), 0)
	require.Equal(t, now.Add(199*time.Second), bucket(Client{"u", "app", a}).Charge(now, 20_000))
	require.Equal(t, now.Add(199*time.Second), bucket(Client{"v", "other", a}).PaidAt())
	require.Equal(t, now.Add(-Burst), bucket(Client{"w", "app", b}).PaidAt(), "a neighbour with the same client id")
	require.Nil(t, bucket(Client{"w", "other", b}))
}
