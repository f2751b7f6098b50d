package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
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
	g := newGuarded(t, metadata.LevelNewest)
	g.declare(deniedQueue, nil)
	g.replaceRules("allow ann TOPIC *", "deny ann TOPIC exchange:x", "deny ann TOPIC mqtt:a/#", "deny bob TOPIC b")
	g.play(func(s scene) { rabbit{s.annOnAMQP()}.declare("stored", keepsKey) })

	g.replaceRules("allow ann TOPIC *", "deny ann TOPIC billing.…")
	g.play(func(s scene) {
		for _, args := range []string{keepsKey, replacesKey(deniedQueue)} {
			k := rabbit{s.annOnAMQP()}
			k.post(k.declaration("new", args))
			k.closes(amqpwire.AccessRefused)
		}
		k := rabbit{s.annOnAMQP()}
		k.declare("stored", keepsKey)
		k.declare("dead", "")
		k.declare("new", replacesKey("dead"))
		k.bind("new", "amq.fanout", "")
		copied := amqpwire.Properties{amqpwire.Headers: k.table(`"CC":["` + deniedQueue + `"]`)}
		for _, key := range []string{"", "other", deniedQueue} {
			k.publishWith(amqpMethod{Exchange: "amq.fanout", Key: key}, copied, "body")
		}
		k.yields("dead", "body", "body", "body")

		s.asAnn(func(c bus.Client, sc *host.Scope) {
			hosts := bus.Hosts(c)
			shop := bus.VirtualHost{Name: "eu.shop"}
			assert.NoError(t, errorOf(hosts.Put(sc, shop)))
			set := bus.DefaultSettings()
			set.DeadRoute.Enabled = true
			_, _, err := hosts.Enter(shop).Declare(sc, "new", set)
			assert.NoError(t, err, "the denial is in another virtual host")
		})
		s.rule("deny ann TOPIC vhost-eu.shop--billing.…")
		s.asAnn(func(c bus.Client, sc *host.Scope) {
			set := bus.DefaultSettings()
			set.DeadRoute.Enabled = true
			_, _, err := bus.Hosts(c).Enter(bus.VirtualHost{Name: "eu.shop"}).Declare(sc, "newer", set)
			assert.ErrorIs(t, err, bus.ErrDenied)
		})
	})
	assert.Empty(t, g.receiveFrom(bus.Queue{Name: deniedQueue}, 1, time.Minute, 0))
}
