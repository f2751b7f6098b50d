package main

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

const routedClientID = "fixture,zone=a"

// routed reports whether the fixture's nodes were in the zones a, b and c, with zone routing. Its metadata then has
// routes, and after a crash its bucket has relay objects.
func (f fixture) routed() bool { return f.nodes > 1 && f.hasDelivery() }

// hasLightOffers reports whether the fixture's brokers had too little traffic for relay objects, and published that.
func (f fixture) hasLightOffers() bool {
	return f.routed() && !f.crashed && f.level >= metadata.LevelBoundedWork
}

func hasLightOffer(s *metadata.State) bool {
	return slices.ContainsFunc(routeEntities(s), func(name string) bool {
		entity := s.Entities().Get(metadatapb.EntityKind_ENTITY_KIND_ROUTE, name)
		return strings.Contains(fmt.Sprint(entity), `"light":true`)
	})
}

// configureRouting gives a node its zone back. The ports are only names, because aliasedHost binds free ones.
func configureRouting(cfg *node.Config) {
	const ports = 8
	cfg.Rack = string('a' + cfg.NodeID - 1)
	cfg.Zones.Routing = broker.ZoneRouting{Enabled: true, FirstPort: ports * int(cfg.NodeID), Ports: ports}
}

func routeEntities(s *metadata.State) []string {
	return s.Entities().Names(metadatapb.EntityKind_ENTITY_KIND_ROUTE)
}

// requireRouting checks that the routes of the new broker epochs replace the stored ones, and reads through them.
func (o openFixture) requireRouting(t *testing.T) {
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		o.nodes[0].Metadata().Read(func(s *metadata.State) {
			var want []string
			for _, n := range o.nodes {
				b, _ := s.Broker(n.ID())
				want = append(want, fmt.Sprint("offer/", b.Epoch), fmt.Sprint("routes/", b.Epoch))
			}
			assert.ElementsMatch(t, want, routeEntities(s))
		})
	}, upgradeTimeout, fixturePoll)
	c := o.client(t, o.nodes[0])
	defer c.Close()
	c.requireRecords(fixtureRecords, kgo.ClientID(routedClientID), kgo.Dialer(o.dial))
}

// dial reaches the nodes' Kafka listeners and routing ports, and no other address.
func (o openFixture) dial(ctx context.Context, network, address string) (net.Conn, error) {
	// The kernel may give a Kafka listener the very port that the fixture has recorded as a cluster address. Looking
	// up the alias first would then lead the client to a cluster listener, for ever.
	if slices.ContainsFunc(o.nodes, func(n *node.Node) bool { return n.Advertised() == address }) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	actual, isAlias := o.addresses.Load(address)
	if !isAlias {
		return nil, &net.OpError{Op: "dial", Net: network, Err: fmt.Errorf("no node listens on %s yet", address)}
	}
	return new(net.Dialer).DialContext(ctx, network, actual.(string))
}
