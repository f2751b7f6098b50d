package amqp_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

func TestABrokerStoresPoliciesAfterItHasCaughtUpFromASnapshot(t *testing.T) {
	g := testrig.NewACLCluster(t)
	g.ReplaceRules("allow ann TOPIC ann.…")

	// Refused commands change no entity, but the controller trims its log past what the broker has seen.
	g.World.Block(g.Via.Machine.Name(), g.Control.Name())
	for range 40 {
		g.Propose(g.Other(g.Via), &metadatapb.AllocateProducerIds{Nonce: make([]byte, 32<<10)})
	}
	g.World.Heal()

	asAnn(g, func(client bus.Client, sc *host.Scope) {
		assert.NoError(t, client.Routes().Sync(sc))
		created, err := client.Policies().Put(sc, false, "p", policySpec(t, "queues", `^ann\.jobs`, `"max-length":1`))
		assert.NoError(t, err)
		assert.True(t, created)
	})
}
