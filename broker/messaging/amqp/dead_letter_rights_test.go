package amqp_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

const (
	deniedQueue = "billing.jobs:high"
	keepsKey    = `"x-message-ttl":1,"x-dead-letter-exchange":""`
)

func replacesKey(key string) string { return keepsKey + `,"x-dead-letter-routing-key":"` + key + `"` }

func TestDeadLettersReachNoQueueThatTheirUserIsDenied(t *testing.T) {
	g := testrig.NewACLCluster(t)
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

func TestADeadLetterWaitsWhileItsRouteIsDenied(t *testing.T) {
	const openRoute = `"x-dead-letter-exchange":""`
	byAnn := func(args string) func(*testrig.ACLCluster) {
		return func(g *testrig.ACLCluster) {
			g.WithClients(func(s testrig.ACLClients) { s.AnnOnAMQP().Declare("work", args) })
		}
	}
	byEarlierRelease := func(g *testrig.ACLCluster) {
		g.Declare("work", func(s *bus.Settings) { s.DeadRoute.Enabled = true })
	}
	byPolicy := func(g *testrig.ACLCluster) {
		byAnn("")(g)
		asAnn(g, func(c bus.Client, sc *host.Scope) {
			spec := policySpec(t, "queues", "^work", `"dead-letter-exchange":""`)
			assert.NoError(t, testrig.ErrorOf(c.Policies().Put(sc, false, "p", spec)))
		})
	}
	for _, c := range []struct {
		name    string
		declare func(*testrig.ACLCluster)
		denial  string
		waits   bool
	}{
		{"declared", byAnn(openRoute), "deny ann TOPIC billing.…", true},
		{"at-least-once", byAnn(openRoute + testrig.RejectPublish + testrig.AtLeastOnce), "deny * TOPIC billing.…", true},
		{"earlier release", byEarlierRelease, "deny ann TOPIC " + deniedQueue, true},
		{"policy", byPolicy, "deny ann TOPIC billing.…", true},
		{"another user", byAnn(openRoute), "deny bob TOPIC billing.…", false},
		{"another queue", byEarlierRelease, "deny ann TOPIC other", false},
		{"a user who cannot publish", byEarlierRelease, "deny bob TOPIC *", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := testrig.NewACLCluster(t)
			g.Declare(deniedQueue, nil)
			g.ReplaceRules("allow ann TOPIC *")
			c.declare(g)
			g.WithClients(func(s testrig.ACLClients) {
				k := s.AnnOnAMQP()
				k.Declare("dead", "")
				k.Bind("work", "amq.fanout", "")
				k.Publish("amq.fanout", deniedQueue)
				k.Publish("amq.fanout", "dead")
				k.Flush()
				s.Rule(c.denial)
				s.Wait(2 * time.Second)
				for range 2 {
					k.Post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.Hold("work")})
				}
				k.Yields("dead", "body")
			})
			receive := func() []bus.Delivery {
				return g.ReceiveFrom(bus.Queue{Name: deniedQueue}, 9, time.Hour, 15*time.Second)
			}
			if c.waits {
				assert.Empty(t, receive())
				assert.Contains(t, g.Stalls(), deniedQueue)
				g.ReplaceRules("allow ann TOPIC *")
			}
			assert.Len(t, receive(), 1)
		})
	}
}

func TestADeadLetterWaitsWhileTheAllowOfItsRouteIsGone(t *testing.T) {
	const openRoute = `"x-dead-letter-exchange":""`
	own := []string{"allow ann TOPIC work", "allow ann TOPIC exchange:amq.fanout"}
	allowedButDenied := []string{"allow ann TOPIC exchange:…", "deny ann TOPIC exchange:amq.default"}
	for name, c := range map[string]struct {
		args  string
		rules []string // that follow the declaration, beside own
		waits bool
	}{
		"revoked":                {openRoute, nil, true},
		"revoked, at-least-once": {openRoute + testrig.RejectPublish + testrig.AtLeastOnce, nil, true},
		"denied":                 {openRoute, allowedButDenied, true},
		"granted to another":     {openRoute, []string{"allow bob TOPIC *"}, true},
		"kept":                   {openRoute, []string{"allow ann TOPIC exchange:amq.default"}, false},
		"granted on the target":  {openRoute, []string{"allow ann TOPIC " + deniedQueue}, false},
	} {
		t.Run(name, func(t *testing.T) {
			g := testrig.NewACLCluster(t)
			granted := append([]string{"allow ann TOPIC exchange:amq.default"}, own...)
			g.ReplaceRules(granted...)
			g.WithClients(func(s testrig.ACLClients) {
				k := s.AnnOnAMQP()
				k.Declare("work", c.args)
				k.Bind("work", "amq.fanout", "")
			})
			g.ReplaceRules(append(c.rules, own...)...)
			g.Declare(deniedQueue, nil)
			g.WithClients(func(s testrig.ACLClients) {
				k := s.AnnOnAMQP()
				k.Publish("amq.fanout", deniedQueue)
				k.Flush()
				s.Wait(2 * time.Second)
				k.Post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.Hold("work")})
				k.Flush()
			})
			receive := func() []bus.Delivery {
				return g.ReceiveFrom(bus.Queue{Name: deniedQueue}, 9, time.Hour, 15*time.Second)
			}
			if c.waits {
				assert.Empty(t, receive())
				assert.Contains(t, g.Stalls(), "has lost Write on exchange:amq.default")
				g.ReplaceRules(granted...)
			}
			assert.Len(t, receive(), 1)
		})
	}
}

func TestAPublisherCannotAddressADeadLetterToAQueueThatItIsDenied(t *testing.T) {
	g := testrig.NewACLCluster(t)
	g.Declare("work", func(s *bus.Settings) { s.DeadRoute.Enabled = true })
	g.ReplaceRules("allow ann TOPIC *", "deny ann TOPIC billing.…")
	g.WithClients(func(s testrig.ACLClients) {
		k := s.AnnOnAMQP()
		k.Bind("work", "amq.fanout", "")
		k.Publish("amq.fanout", "other")
		k.Flush()
		k.Publish("amq.fanout", deniedQueue)
		k.Post(amqpMethod{ID: amqpwire.ChannelFlow, Active: true})
		assert.Contains(t, k.Next().Text,
			"ACCESS_REFUSED - write access to queue '"+deniedQueue+"' in vhost '/' refused for user 'ann'")
	})
}

// The broker knows neither who has published a message that comes from another queue, nor who has chosen its key.
func TestADeadLetterFromAnotherQueueWaitsWhileAnyoneIsDenied(t *testing.T) {
	for _, c := range []struct {
		name, firstQueue string
		waits            bool
	}{
		{"a new target", "work", true},
		{"a retry, which returns to its queue", deniedQueue, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := testrig.NewACLCluster(t)
			g.ReplaceRules("allow ann TOPIC *", "deny bob TOPIC billing.…")
			g.WithClients(func(s testrig.ACLClients) {
				k := s.AnnOnAMQP()
				for _, queue := range []string{"work", deniedQueue} {
					k.Declare(queue, `"x-dead-letter-exchange":"amq.fanout"`)
				}
				k.Declare("retry", `"x-dead-letter-exchange":""`)
				k.Bind(c.firstQueue, "amq.headers", "")
				k.Bind("retry", "amq.fanout", "")
				k.Publish("amq.headers", deniedQueue)
				k.Flush()
				for _, queue := range []string{c.firstQueue, "retry"} {
					k.Post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.Hold(queue)})
					s.Wait(2 * time.Second)
				}
			})
			target := bus.Queue{Name: deniedQueue}
			if c.waits {
				assert.Empty(t, g.ReceiveFrom(target, 9, time.Hour, 15*time.Second))
				g.ReplaceRules("allow ann TOPIC *")
			}
			assert.Len(t, g.ReceiveFrom(target, 9, time.Hour, 15*time.Second), 1)
		})
	}
}
