package node_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

func TestControllerFailoverDuringADNSOutageFencesNoBroker(t *testing.T) {
	for _, kind := range []fault.Kind{fault.DNSOutage, fault.DNSLoss} {
		c := newCrowd(t, 1, 3)
		brokers := []*peer{c.newBroker("b1", "n1:7"), c.newBroker("b2", "n1:7")}
		for _, p := range c.list[:3] {
			p.cfg.Roles = rpc.RoleController
		}
		for _, p := range slices.Concat(c.list, brokers) {
			p.m.UseDNS(sim.DNSConfig{})
		}
		c.start(c.list[:3]...)
		c.start(brokers...)
		c.pass(5 * time.Second)
		c.w.Inject(fault.Step{At: c.w.Now() + 1, Nth: 1, Target: fault.Any, Kind: kind, For: 150 * time.Second})
		c.pass(130 * time.Second)
		c.kill(c.list[slices.IndexFunc(c.list[:3], func(p *peer) bool { return p.node.Controller().Status().Leads })])
		for range 100 {
			c.pass(100 * time.Millisecond)
			for _, p := range brokers {
				require.NoError(t, p.ended)
				r := c.health(p)
				require.True(t, r.Ready && !r.Outage(), "%v: %+v", kind, r)
				require.True(t, kind != fault.DNSOutage || r.Has(health.DNSFailing), "%+v", r)
			}
		}
		c.awaitHealth(brokers[0], "", true)
	}
}

func TestCrashedBrokerIsForgottenAndRejoins(t *testing.T) {
	c := newCrowd(t, 1, 1)
	c.form()
	listed := func(id int32) (known bool) {
		c.list[0].node.Metadata().Read(func(s *metadata.State) { _, known = s.Broker(id) })
		return known
	}
	spot, fixed := c.newBroker("spot", "n1:7"), c.newBroker("fixed", "n1:7")
	spot.cfg.ObjectWAL = true
	fixed.cfg.NodeID, fixed.cfg.NodeIDIsDefault = 7, false
	require.Equal(t, []int32{1000, 7}, c.start(spot, fixed))
	epoch, _ := spot.node.Lease()
	c.kill(spot)
	c.kill(fixed)
	c.until(20*time.Second, "the broker is forgotten", func() bool { return !listed(1000) })
	require.Empty(t, assignments(c.list[0]))
	c.pass(time.Minute)
	require.True(t, listed(7), "an operator chose its id")

	require.Equal(t, []int32{1001}, c.start(c.newBroker("next", "n1:7")))
	require.Equal(t, []int32{1000}, c.start(spot))
	again, _ := spot.node.Lease()
	require.Greater(t, again, epoch)
}
