package localcluster

import (
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
)

func TestZonesSpreadBothRolesAndBrokersGetTheirOwnPorts(t *testing.T) {
	spec := Spec{Dir: t.TempDir(), Controllers: 3, Brokers: 4, Separate: true, Zones: 3}
	spec.Set = map[string]string{"zone-routing": "yes"}
	nodes, err := spec.plan()
	require.NoError(t, err)
	instance, err := spec.newInstance(nodes, fleet.Key{Zone: "c"})
	require.NoError(t, err)
	nodes = append(nodes, instance)
	racks, ranges := "", map[string]bool{}
	for _, n := range nodes {
		set := spec.settings(n, nodes)
		racks += set["rack"]
		require.Equal(t, n.Broker, set["zone-routing-ports"] != "")
		ranges[set["zone-routing-ports"]] = true
	}
	require.Equal(t, "abcabcac", racks)
	require.Len(t, ranges, 1+5, "none for controllers, and one for each broker")

	// From a base port, the search passes a range with a bound port, and one that another node has not bound yet.
	busy, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", nodes[3].routing.Last))
	require.NoError(t, err)
	t.Cleanup(func() { _ = busy.Close() })
	spec.BasePort = nodes[3].routing.First - 700
	pair := []*Node{{Broker: true}, {Broker: true}}
	require.NoError(t, spec.planZones(pair))
	require.Greater(t, pair[0].routing.First, nodes[3].routing.Last)
	require.Greater(t, pair[1].routing.First, pair[0].routing.Last)
}

func TestInvalidZones(t *testing.T) {
	for want, spec := range map[string]Spec{
		"-1 zones":               {Zones: -1},
		"between 1 and 9":        {Zones: 10},
		"as many brokers":        {Zones: 4},
		"raise the maximum to 6": {Zones: 3, FleetMax: 5},
		"the setting rack":       {Zones: 3, Set: map[string]string{"rack": "x"}},
		"client proxies":         {Zones: 3, ClientProxies: true, Set: map[string]string{"zone-routing": "true"}},
	} {
		spec.Dir, spec.Controllers, spec.Brokers = "unused", 3, 3
		require.ErrorContains(t, spec.check(), want)
	}
}
