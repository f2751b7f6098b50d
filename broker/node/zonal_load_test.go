package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/load"
)

func TestEgressCountsBothZonalCopies(t *testing.T) {
	c := newCrowd(t, 1, 3)
	for _, p := range c.list {
		p.cfg.Balance.Interval = time.Second
	}
	c.formWithZonalStores(newZonalStores(c.w, zonesXYZ...))
	c.flood(0)
	c.pass(15 * time.Second)
	const copies = 3 // two in zonal stores, and the upload
	b := c.owner(c.list[0], 0).node.Broker()
	require.InDelta(t, copies, float64(b.Egress())/float64(b.Counters().ProduceBytes.Load()), 0.1)
	var in, egress float64
	for _, status := range c.explain().Brokers {
		in += status.BytesIn
		egress += status.Utilization * load.DefaultCapacity
	}
	require.InDelta(t, copies, egress/in, 0.1)
}
