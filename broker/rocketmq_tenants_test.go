package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	pb "github.com/weirmq/weir/internal/rocketmqpb"
	"github.com/weirmq/weir/internal/tenant"
	"github.com/weirmq/weir/internal/usage"
	"github.com/weirmq/weir/metadata"
)

// rocketTenants has the tenants "a" and "b", each with a user of its name. The first may have two partitions and two
// groups.
func rocketTenants(t *testing.T) *metered {
	r := &metered{queues: queuesOn(rocketCluster(t, metadata.LevelNewest)), keys: map[string]accessKey{}}
	r.do(r.broker(1), func(c *wire) {
		for _, name := range []string{"a", "b"} {
			r.keys[name], _ = c.createKey(name)
			c.changePayer(name, tenant.Create, setting(tenant.UserKeyPrefix+name, string(tenant.FullAccess)))
		}
		c.changePayer("a", tenant.Alter, setting("max_partitions", "2"), setting("max_groups", "2"))
		c.idle(time.Second)
	})
	return r
}

func TestRocketMQTenantsWithTheSameNamesAreSeparate(t *testing.T) {
	r := rocketTenants(t)
	r.do(r.broker(1), func(c *wire) {
		assert.Zero(t, c.altered(alterOfGroup("ns.a.g", setting("share.delivery.count.limit", "2"))).ErrorCode)
		a, b := c.rocket(signedRocketPort), c.to(r.broker(2)).rocket(signedRocketPort)
		a.sign(r.keys["a"], c.h.Wall())
		b.sign(r.keys["b"], c.h.Wall())
		refused := func(want, status string) {
			assert.Regexp(t, "^"+want, status)
			assert.NotContains(t, status, "ns.")
		}
		assert.Equal(t, rocketOK, a.route())
		refused("TOPIC_NOT_FOUND.*orders", b.send("b1"))
		assert.Equal(t, rocketOK, b.route())
		a.sendAll("a1")
		b.sendAll("b1")
		a.push = true
		ofA, ofB := a.expect(0, "a1#1")[0], b.expect(0, "b1#1")[0]
		refused("INVALID_RECEIPT_HANDLE.*orders", b.ack(ofA))
		assert.Equal(t, rocketOK, a.retry(ofA, 0))
		assert.Equal(t, rocketOK, b.retry(ofB, 0))
		assert.Equal(t, rocketOK, a.retry(a.expect(0, "a1#2")[0], 0))
		a.expect(2)
		b.expect(0, "b1#2")

		a.topic, b.topic = &pb.Resource{Name: "%DLQ%g"}, &pb.Resource{Name: "%DLQ%g"}
		assert.Equal(t, wireTopic, a.expect(0, "a1#1")[0].DeadLetterQueue.GetTopic())
		refused("TOPIC_NOT_FOUND", b.statusIn(b.call("ReceiveMessage", b.receiveRequest(0))))
		b.topic = &pb.Resource{Name: "ns%a%orders"}
		assert.Equal(t, rocketOK, b.route())
		b.expect(0)

		var statuses string
		for _, name := range []string{"third", "fourth", "fifth"} { // the limit is for each broker
			a.group = &pb.Resource{Name: name}
			statuses += a.statusIn(a.call("ReceiveMessage", a.receiveRequest(0)))
		}
		refused(".*FORBIDDEN.*--max-groups", statuses)
		a.topic = &pb.Resource{Name: "third"}
		refused("FORBIDDEN.*--max-partitions", a.route())
	})
}

// A proxy may put the calls of several tenants on one connection.
func TestRocketMQIsMeteredAsItsClientCounts(t *testing.T) {
	r := rocketTenants(t)
	want := map[string]usage.Counts{}
	r.do(r.broker(2), func(c *wire) {
		k := c.rocket(signedRocketPort)
		for i, name := range []string{"a", "b"} {
			k.sign(r.keys[name], c.h.Wall())
			k.used, k.open = usage.Counts{}, time.Duration(i+1)*12*time.Second
			assert.Regexp(t, "^TOPIC_NOT_FOUND", k.send("failed"))
			assert.Equal(t, rocketOK, k.route())
			k.sendAll(name, "other")
			assert.Equal(t, rocketOK, k.ack(k.expect(0, name+"#1", "other#1")[0]))
			k.expect(3)
			assert.Regexp(t, "^UNSUPPORTED", k.statusIn(k.call("PullMessage", nil)))
			settings := &pb.Settings{Publishing: &pb.Publishing{}}
			assert.Equal(t, rocketOK, k.statusIn(k.call("Telemetry", &pb.TelemetryCommand{Settings: settings})))
			k.used.ConnectionMs = uint64(k.open.Milliseconds())
			want[name] = k.used

			k.sign(accessKey{r.keys[name].id, "wrong"}, c.h.Wall())
			assert.Regexp(t, "^UNAUTHORIZED", k.route())
		}
		k.idle(11 * time.Second)
	})
	r.requireTraffic("a", want["a"])
	r.requireTraffic("b", want["b"])
}
