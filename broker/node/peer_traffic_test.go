package node_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/zone"
)

func TestClientBytesCountForTheirZone(t *testing.T) {
	const size, framing = 50_000, 500
	for name, tc := range map[string]struct {
		id, rack, want string
		subnets        zone.Subnets
	}{
		"nothing":          {want: "unknown"},
		"id":               {id: "app,zone=a", want: "same"},
		"rack":             {rack: "a", want: "same"},
		"mistaken rack":    {rack: "b", want: "unknown"},
		"zone of clients":  {rack: "b", subnets: zone.Subnets{{Zone: "b"}}, want: "other"},
		"id before rack":   {id: "zone=a", rack: "b", want: "same"},
		"id with a suffix": {id: "app,zone=a-StreamThread-1-producer", want: "same"},
		"mistaken id":      {id: "zone=without-brokers", want: "unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCrowd(t, 1, 1)
			p := c.list[0]
			p.cfg.Rack, p.cfg.Zones.Subnets = "a", tc.subnets
			c.form()
			require.NoError(t, c.client(p, func(k *client) error { return k.createTopic(testTopic, 1) }))
			c.pass(time.Second)
			setup := maps.Collect(p.node.Usage().Zones.Clients.All)
			var open zone.Split[zone.Clients]
			require.NoError(t, c.client(p, func(k *client) error {
				k.id = tc.id
				_, err := k.produce(0, strings.Repeat("v", size))
				fetch := fetchRequest(0, 0)
				fetch.Rack = tc.rack
				for i := 0; i < 2 && err == nil; i++ {
					_, err = k.do(fetch)
					if i == 0 {
						open = p.node.Usage().Zones.Clients
					}
				}
				return err
			}))
			c.pass(time.Second)
			share := map[string]int64{tc.want: 1}
			for where, got := range open.All {
				require.Equal(t, share[where], got.Connections, where)
			}
			for where, got := range p.node.Usage().Zones.Clients.All {
				require.Zero(t, got.Connections, where)
				require.InDelta(t, share[where]*size, got.In-setup[where].In, framing, where)
				require.InDelta(t, share[where]*2*size, got.Out-setup[where].Out, framing, where)
			}
		})
	}
}

func TestNodesCountEachByteBetweenZonesOnce(t *testing.T) {
	c := newCrowd(t, 1, 3)
	racks := map[string]string{"n1": "a", "n2": "a", "n3": "b"}
	for _, p := range c.list {
		p.cfg.Rack = racks[p.m.Name()]
	}
	c.form()
	c.pass(5 * time.Second)
	counted := func() (other, unknown int64) {
		for _, p := range c.list {
			bytes := p.node.Usage().Zones.Nodes
			other, unknown = other+bytes.Other, unknown+bytes.Unknown
		}
		return other, unknown
	}
	carried := 0
	c.onSend = func(from, to string, p []byte) {
		if racks[from] != racks[to] {
			carried += len(p)
		}
	}
	otherBefore, unknownBefore := counted()
	c.pass(10 * time.Second)
	other, unknown := counted()
	require.InEpsilon(t, carried, other-otherBefore, 0.02)
	require.Equal(t, unknownBefore, unknown)
}
