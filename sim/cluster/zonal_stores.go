package cluster

import (
	"slices"

	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/sim/workload"
)

// drawZonalStores draws the zonal stores. A strike that kills the nodes of a zone takes that zone's store too, for good
// or until they are back.
func drawZonalStores(seed uint64, s *workload.Settings) {
	s.DrawZonalStores(seed)
	c, z := s.Cluster, &s.Zonal
	if c.ZoneLoss == "" {
		return
	}
	for zone := range z.Stores {
		nodes := names(c, func(n *workload.ClusterNode) bool { return n.Rack == zonalstores.Zone(zone) })
		i := slices.IndexFunc(c.Strikes, func(x workload.Strike) bool {
			return x.Kind == workload.StrikeKill && slices.Equal(x.Nodes, nodes)
		})
		if i < 0 {
			continue
		}
		strike := c.Strikes[i]
		loss := zonalstores.Fault{Kind: zonalstores.Away, At: strike.At, For: strike.Back, Zone: zone}
		if strike.ForEver() {
			z.Victim = zone
			z.Drop(zonalstores.Dead, zonalstores.Replace)
			loss = zonalstores.Fault{Kind: zonalstores.Dead, At: strike.At}
		}
		z.Faults = append(z.Faults, loss)
	}
}
