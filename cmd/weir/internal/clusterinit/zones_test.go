package clusterinit

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/zone"
)

func TestControllersSpreadOverZones(t *testing.T) {
	c, err := plan(options(t, "x=a x=b y=c y=d z=e", bucket))
	require.NoError(t, err)
	require.Equal(t, "a:9092* b:9092 c:9092* d:9092 e:9092*", layout(c.nodes))
	require.Empty(t, c.zoneWarnings())

	c, err = plan(options(t, "x=a x=a x=b y=c", bucket))
	require.NoError(t, err)
	require.Equal(t, "a:9092* a:9093 b:9092* c:9092*", layout(c.nodes))
	require.Contains(t, c.zoneWarnings()[0], "while zone x is down")
}

func TestAddedNodesGetTheZoneSettingsAndFreeRoutingPorts(t *testing.T) {
	o := options(t, "01=localhost No=localhost c=localhost:10000", "")
	subnets, err := zone.ParseSubnets("01=10.0.0.0/16,d=10.1.0.0/16")
	require.NoError(t, err)
	o.Routing, o.Subnets = true, subnets
	result, err := Create(o)
	require.NoError(t, err)
	require.Equal(t, []string{"--zone-subnets puts 10.1.0.0/16 in zone d, which has no node"}, result.Warnings)

	o.Routing, o.Subnets = false, nil
	for host, want := range map[string]string{"localhost": "has no zone", "d=localhost:9955": "needs a port of node 1"} {
		o.Hosts = []string{host}
		_, err = Add(o)
		require.ErrorContains(t, err, want)
	}
	o.Hosts = []string{"d=localhost"}
	_, err = Add(o)
	require.NoError(t, err)
	files := contents(t, o.Dir)
	for _, want := range []struct{ node, rack, ports string }{
		{"node-1", `"01"`, "9700-9955"},
		{"node-2", `"No"`, "10201-10456"}, // past the gossip port of node 3
		{"node-3", `"c"`, "10608-10863"},
		{"node-4", `"d"`, "10864-11119"},
	} {
		require.Subset(t, strings.Split(files[want.node+"/weir.yaml"], "\n"), []string{
			"rack: " + want.rack, "zone-routing: true", "zone-routing-ports: " + want.ports,
			`zone-subnets: "01=10.0.0.0/16,d=10.1.0.0/16"`,
		})
	}
}

func TestInvalidZones(t *testing.T) {
	var many string
	for i := range 256 {
		many += fmt.Sprint(" x=h", i)
	}
	for hosts, want := range map[string]string{
		"a b":              "write ZONE=a",
		"x=a,b":            "write ZONE=b",
		"x=a y=a":          "cannot be in both x and y",
		"=a":               `zone ""`,
		"x=":               "expected a DNS name",
		"a.example=east-a": "expected ZONE=HOST",
		"x=a:64900":        "choose a lower port",

		many: "limit of 255",
	} {
		o := options(t, hosts, bucket)
		o.Routing = true
		_, err := Create(o)
		require.ErrorContains(t, err, want, hosts)
		require.NoDirExists(t, o.Dir)
	}
}
