package amqp_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/testrig"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/metadata"
)

const (
	deniedQueue = "billing.jobs:high"
	keepsKey    = `"x-message-ttl":1,"x-dead-letter-exchange":""`
)

func replacesKey(key string) string { return keepsKey + `,"x-dead-letter-routing-key":"` + key + `"` }

func TestDeadLettersReachNoQueueThatTheirUserIsDenied(t *testing.T) {
	g := testrig.NewACLCluster(t, metadata.LevelNewest)
	g.Declare(deniedQueue, nil)
	g.ReplaceRules("allow ann TOPIC *", "deny ann TOPIC exchange:x", "deny ann TOPIC mqtt:a/#", "deny bob TOPIC b")
	g.WithClients(func(s testrig.ACLClients) { s.AnnOnAMQP().Declare("stored", keepsKey) })

	g.ReplaceRules("allow ann TOPIC *", "deny ann TOPIC billing.…")
	g.WithClients(func(s testrig.ACLClients) {
		for _, args := range []string{keepsKey, replacesKey(deniedQueue)} {
			k := s.AnnOnAMQP()
			k.Post(k.Declaration("new", args))
			k.Closes(amqpwire.AccessRefused)
		}
		k := s.AnnOnAMQP()
		k.Declare("stored", keepsKey)
		k.Declare("dead", "")
		k.Declare("new", replacesKey("dead"))
		k.Bind("new", "amq.fanout", "")
		copied := amqpwire.Properties{amqpwire.Headers: k.Table(`"CC":["` + deniedQueue + `"]`)}
		for _, key := range []string{"", "other", deniedQueue} {
			k.PublishWith(amqpMethod{Exchange: "amq.fanout", Key: key}, copied, "body")
		}
		k.Yields("dead", "body", "body", "body")

		s.AsAnn(func(c bus.Client, sc *host.Scope) {
			hosts := bus.Hosts(c)
			shop := bus.VirtualHost{Name: "eu.shop"}
			assert.NoError(t, testrig.ErrorOf(hosts.Put(sc, shop)))
			set := bus.DefaultSettings()
			set.DeadRoute.Enabled = true
			_, _, err := hosts.Enter(shop).Declare(sc, "new", set)
			assert.NoError(t, err, "the denial is in another virtual host")
		})
		s.Rule("deny ann TOPIC vhost-eu.shop--billing.…")
		s.AsAnn(func(c bus.Client, sc *host.Scope) {
			set := bus.DefaultSettings()
			set.DeadRoute.Enabled = true
			_, _, err := bus.Hosts(c).Enter(bus.VirtualHost{Name: "eu.shop"}).Declare(sc, "newer", set)
			assert.ErrorIs(t, err, bus.ErrDenied)
		})
	})
	assert.Empty(t, g.ReceiveFrom(bus.Queue{Name: deniedQueue}, 1, time.Minute, 0))
}
