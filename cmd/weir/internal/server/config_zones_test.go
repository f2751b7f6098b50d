package server

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/zone"
)

const (
	clusterArgs = "--cluster-listen 127.0.0.1:9192 --objstore-config store.yaml "
	routingArgs = clusterArgs + "--rack a --zone-routing "
	peerTLSArgs = " --cluster-tls-cert c --cluster-tls-key k --cluster-tls-ca ca"
)

func zonedNode(t *testing.T, file, args string) node.Config {
	t.Helper()
	c, err := settings(t, file, strings.Fields(args)...)
	require.NoError(t, err, args)
	cfg, err := c.node()
	require.NoError(t, err, args)
	require.NoError(t, c.zones.provide(nil, &c, &cfg), args)
	return cfg
}

func TestZoneFlagsReachTheNode(t *testing.T) {
	require.Zero(t, zonedNode(t, "", clusterArgs).Zones)
	require.Equal(t, zone.Routing{
		Enabled: true, FirstPort: 9700, Ports: 256, MinRate: 3_221_226, MinRateFollows: true,
	}, zonedNode(t, "", routingArgs).Zones.Routing)

	const file = `
zone-subnets: [a=10.0.0.0/16]
zone-routing: yes
zone-routing-listener: apps
zone-routing-ports: 7000-7009
zone-routing-interval: 50ms
zone-routing-min-rate: 0
listener: APPS://:9094?protocol=SASL_PLAINTEXT
`
	require.Equal(t, zone.Config{
		Subnets: zone.Subnets{{Zone: "a", Prefix: netip.MustParsePrefix("10.0.0.0/16")}},
		Routing: zone.Routing{Enabled: true, Listener: "APPS", FirstPort: 7000, Ports: 10, Interval: 50 * time.Millisecond},
	}, zonedNode(t, file, clusterArgs+"--rack a"+peerTLSArgs).Zones)
	require.Zero(t, zonedNode(t, file, clusterArgs+"--roles controller").Zones, "it shares the brokers' file")
}

func TestNodesCompareZoneFlagsByMeaning(t *testing.T) {
	want := map[string]string{"zone-routing": "true", "zone-subnets": "a=10.0.0.0/16,b=10.1.0.0/16"}
	for _, args := range []string{
		"--zone-subnets a=10.0.0.0/16,b=10.1.0.0/16 --zone-routing-ports 7000-7009 --http 127.0.0.2:7000",
		"--zone-subnets b=10.1.0.0/16 --zone-subnets a=10.0.0.0/16 --zone-routing-listener plaintext",
	} {
		require.Equal(t, want, zonedNode(t, "", routingArgs+args).GivenFlags, args)
	}
}

func TestInvalidZoneFlags(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"--zone-routing", "--zone-routing applies only in cluster mode"},
		{"--zone-subnets a=::/0", "--zone-subnets applies only in cluster mode"},
		{clusterArgs + "--zone-routing", "set --rack"},
		{clusterArgs + "--zone-subnets a=::/0", "set --rack"},
		{clusterArgs + "--zone-routing-ports 9700-9955", "--zone-routing-ports applies only with --zone-routing"},
		{clusterArgs + "--zone-routing-interval 1s", "--zone-routing-interval applies only with"},
		{clusterArgs + "--zone-routing-min-rate 0", "--zone-routing-min-rate applies only with"},
		{clusterArgs + "--zone-routing-listener SSL", "--zone-routing-listener applies only with"},
		{routingArgs + "--rack a,b", "without spaces, commas"},
		{routingArgs + "--zone-subnets a=::/0 --zone-subnets b=::/0", "in both a and b"},
		{routingArgs + "--node-id 1000000000", "at most 999999999"},
		{routingArgs + "--zone-routing-interval 0s", "between 1ms and 1s"},
		{routingArgs + "--zone-routing-interval 2s", "between 1ms and 1s"},
		{routingArgs + "--zone-routing-listener mqtt --mqtt-listen :1883", "no Kafka listener has that name; use PLAINTEXT"},
		{routingArgs + "--zone-routing-ports 9000-9092", "listener PLAINTEXT"},
		{routingArgs + "--zone-routing-ports 9192-9200", "--cluster-listen"},
		{routingArgs + "--http localhost:9700", "the port of --http"},
		{routingArgs + "--gossip-listen 0.0.0.0:9955", "the port of --gossip-listen"},
		{routingArgs + "--remoting-listen :9876", "listener REMOTING"},
		{routingArgs + "--sasl-mechanisms PLAIN", "--cluster-tls-cert"},
		{routingArgs + "--tls-cert c --tls-key k --cluster-tls-mode prefer" + peerTLSArgs, "--cluster-tls-mode require"},
	} {
		config, err := settings(t, "", strings.Fields(c.args)...)
		if err == nil {
			err = config.zones.provide(nil, &config, nil)
		}
		require.ErrorContains(t, err, c.want, c.args)
	}
}
