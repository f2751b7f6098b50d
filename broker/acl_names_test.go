package broker_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/metadata"
)

// annReaches reports whether ann may use a queue, and requires the same answer for its topic, also over Kafka. names
// is the namespace of her tenant.
func (g *guarded) annReaches(names tenant.Namespace, queue string) bool {
	g.t.Helper()
	topic := names.Strip(queuedef.TopicName(names.Add(queue)))
	ann := *g.queues
	ann.user = "ann"
	peeks := func(name string) bool {
		err := ann.try(func(c bus.Client, sc *host.Scope) error { return errorOf(c.Peek(sc, bus.Queue{Name: name}, 1)) })
		require.True(g.t, err == nil || errors.Is(err, bus.ErrDenied), "%s: %v", name, err)
		return err == nil
	}
	allowed := peeks(queue)
	assert.Equal(g.t, allowed, peeks(topic), "%s by its topic", queue)
	g.play(func(s scene) {
		const topicAuthorizationFailed = 29
		fetch := fetchOf(0)
		fetch.Topics[0].Topic = topic
		codes := errorCodesOf(ask[kmsg.Response](s.annOnKafka(), fetch))
		assert.Equal(g.t, allowed, !slices.Contains(codes, topicAuthorizationFailed), "%s over Kafka", queue)
	})
	return allowed
}

func (g *guarded) replaceRules(list ...string) {
	g.play(func(s scene) {
		s.revoke(nil)
		s.rule(list...)
	})
}

// assertCovers tries a pattern as an Allow and as a Deny.
func (g *guarded) assertCovers(names tenant.Namespace, pattern, queue string, covers bool) {
	g.t.Helper()
	g.replaceRules("allow ann TOPIC " + names.Add(pattern))
	assert.Equal(g.t, covers, g.annReaches(names, queue), "%s allows %s", pattern, queue)
	g.replaceRules("allow ann TOPIC *", "deny ann TOPIC "+names.Add(pattern))
	assert.Equal(g.t, covers, !g.annReaches(names, queue), "%s denies %s", pattern, queue)
}

func TestACLsFollowTypedNames(t *testing.T) {
	long := strings.Repeat("x", 252)
	dotted := queuedef.HostPrefix("eu.shop")
	for _, names := range []tenant.Namespace{"", tenant.NamespaceOf("a")} {
		g := newGuarded(t, metadata.LevelNewest)
		g.play(func(s scene) {
			if names != "" {
				s.changePayer("a", tenant.Create, setting(tenant.UserKeyPrefix+"ann", string(tenant.ACLAccess)))
			}
			for _, pattern := range []string{"vhost-eu.…", "exchange:vhost-eu.shop--x", queuedef.HostPrefix("shop--2")} {
				s.rule("allow ann TOPIC " + names.Add(pattern))
			}
			s.asAnn(func(c bus.Client, sc *host.Scope) {
				hosts := bus.Hosts(c)
				assert.NoError(t, errorOf(hosts.Put(sc, bus.VirtualHost{Name: "eu.shop"})))
				assert.NoError(t, errorOf(hosts.Put(sc, bus.VirtualHost{Name: "shop--2"})))
				routes := hosts.Enter(bus.VirtualHost{Name: "eu.shop"}).Routes()
				assert.NoError(t, errorOf(routes.Declare(sc, "x", bus.Routing{Type: bus.Fanout})))
			})
		})
		for _, test := range []struct{ queue, covering, others string }{
			{"billing.jobs:high", "billing.… billing.jobs:high", "billing-… billing.jobs"},
			{"billing-jobs:high", "billing-…", "billing.…"},
			{"billing.überfällig", "billing.ü…", "billing.ä…"},
			{long, long[:230] + "…", long[:200] + "-…"},
			{"vhost-shop--a.b@c", "vhost-shop--a.…", "vhost-shop--a-…"},
			{dotted + "a.b@c", "vhost-eu.shop--a.… " + dotted + "…", "vhost-eu-…"},
			{queuedef.HostPrefix("shop--2") + "q", "", "vhost-shop--…"},
			{"exchange:events", "", "exchange:events"},
			{"mqtt:dev/1", "", "mqtt:dev/#"},
		} {
			g.declare(names.Add(test.queue), nil)
			topic := names.Strip(queuedef.TopicName(names.Add(test.queue)))
			for pattern := range strings.FieldsSeq(test.covering + " " + topic) {
				g.assertCovers(names, pattern, test.queue, true)
			}
			for pattern := range strings.FieldsSeq(test.others) {
				g.assertCovers(names, pattern, test.queue, false)
			}
		}
	}
}

func TestACLsFollowTheNamesOfRocketMQ(t *testing.T) {
	g := newGuarded(t, metadata.LevelNewest)
	g.replaceRules("allow ann TOPIC billing%…", "allow ann GROUP billing%g")
	g.play(func(s scene) {
		ann := s.annOnRemoting()
		ann.call(105, 0, "", "topic=billing%a|b")
		ann.call(11, 19, "", "topic=billing%a|b", "consumerGroup=billing%g", "queueOffset=0", "sysFlag=4")
	})
	g.assertCovers("", "billing%a|b", "billing.a|b", true)
	g.assertCovers("", "billing.…", "billing.a|b", true)
	g.assertCovers("", "billing-…", "billing.a|b", false)
}

func TestACLsOnStoredNamesOutlastAnUpgrade(t *testing.T) {
	g := newGuarded(t, metadata.LevelSafeguards-1)
	rules := []string{"allow ann TOPIC celery-…", "deny ann TOPIC celery-admin-…"}
	g.replaceRules(append(rules, "allow ann TOPIC a%b")...)
	for _, queue := range []string{"celery@host", "celery@admin.pidbox", "a.b"} {
		g.declare(queue, nil)
	}
	queuesAt(g.cluster, metadata.LevelSafeguards)
	g.play(func(s scene) { s.rule(rules...) }) // as a deployment script does
	assert.True(t, g.annReaches("", "celery@host"))
	assert.False(t, g.annReaches("", "celery@admin.pidbox"))
	assert.False(t, g.annReaches("", "a.b"))
	g.replaceRules(rules...)
	assert.False(t, g.annReaches("", "celery@host"))
}
