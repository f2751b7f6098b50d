package broker_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/host"
)

func TestATenantsExchangeHasOneACLNameForAllUsers(t *testing.T) {
	r := newMetered(t, 1, "shop")
	describe := func(user, exchange string) error {
		r.user = user
		return r.try(func(c bus.Client, sc *host.Scope) error { return errorOf(c.DescribeExchange(sc, exchange)) })
	}
	r.user = "shop"
	require.NoError(t, r.try(func(c bus.Client, sc *host.Scope) error {
		_, _, err := c.DeclareExchange(sc, "events", nil)
		return err
	}))
	r.do(r.via, func(c *wire) {
		c.allow("stranger all topic exchange:ns.shop.events", "auditor all topic ns.shop.exchange:events")
	})
	require.NoError(t, describe("shop", "events"))
	require.NoError(t, describe("auditor", "ns.shop.events"))
	require.ErrorIs(t, describe("stranger", "ns.shop.events"), bus.ErrDenied)
}
