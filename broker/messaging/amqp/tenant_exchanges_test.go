package amqp_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

func TestATenantsExchangeHasOneACLNameForAllUsers(t *testing.T) {
	r := testrig.NewMeteredCluster(t, 1, "shop")
	describe := func(user, exchange string) error {
		r.User = user
		return r.Try(func(c bus.Client, sc *host.Scope) error { return testrig.ErrorOf(c.DescribeExchange(sc, exchange)) })
	}
	r.User = "shop"
	require.NoError(t, r.Try(func(c bus.Client, sc *host.Scope) error {
		_, _, err := c.DeclareExchange(sc, "events", nil)
		return err
	}))
	r.Do(r.Via, func(c *testrig.Client) {
		c.Allow("stranger all topic exchange:ns.shop.events", "auditor all topic ns.shop.exchange:events")
	})
	require.NoError(t, describe("shop", "events"))
	require.NoError(t, describe("auditor", "ns.shop.events"))
	require.ErrorIs(t, describe("stranger", "ns.shop.events"), bus.ErrDenied)
}
