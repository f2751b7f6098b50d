package broker_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/internal/messaging/queueing/queuedef"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
	"github.com/weirmq/weir/metadata"
)

const (
	policyPath  = "policies/%2F/p"
	toDeadQueue = `"dead-letter-exchange":"","dead-letter-routing-key":"dead"`
	asQuorum    = `"x-queue-type":"quorum"`
)

func policyOf(pattern, keys string) string {
	return fmt.Sprintf(`"pattern":%q,"definition":{%s}`, pattern, keys)
}

// govern sets the policy of the queues and exchanges whose names begin with "work".
func (k rabbit) govern(keys string) { k.api("PUT", policyPath, policyOf("^work", keys), "20[14]") }

func (k rabbit) ungovern() { k.api("DELETE", policyPath, "", "204") }

func (k rabbit) rejectNext(queue string, requeue bool) {
	k.post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.hold(queue), Requeue: requeue})
	k.flush()
}

// Each case begins with the messages a, b and c in the queue work, and an empty queue dead.
var policyCases = []struct {
	name, arguments string
	script          func(k rabbit)
}{
	{"dead letters begin and end", "", func(k rabbit) {
		k.govern(toDeadQueue)
		k.declare("work", "")
		k.refuses(amqpwire.PreconditionFailed, k.declaration("work", `"x-dead-letter-exchange":""`))
		k.rejectNext("work", false)
		k.yields("dead", "a")
		k.ungovern()
		k.rejectNext("work", false)
		k.yields("dead")
		k.yields("work", "c")
	}},
	{"a length limit cuts the backlog", "", func(k rabbit) {
		k.govern(toDeadQueue + `,"max-length":1`)
		k.yields("dead", "a", "b")
		k.ungovern()
		k.fill("work", "d", "e")
		k.yields("work", "c", "d", "e")
	}},
	{"a limit in bytes weighs what was only counted", `"x-max-length":10`, func(k rabbit) {
		k.sleep(time.Second)
		k.govern(`"max-length-bytes":2`)
		k.yields("work", "b", "c")
	}},
	{"a full queue refuses", "", func(k rabbit) {
		k.govern(`"max-length":1,"overflow":"reject-publish"`)
		k.fill("work", "d")
		k.ungovern()
		k.fill("work", "e")
		k.yields("work", "a", "b", "c", "e")
	}},
	{"a message keeps the TTL of its arrival", "", func(k rabbit) {
		k.govern(`"message-ttl":1000`)
		k.fill("work", "d")
		k.sleep(2 * time.Second)
		k.ungovern()
		k.fill("work", "e")
		k.sleep(2 * time.Second)
		k.yields("work", "a", "b", "c", "e")
	}},
	{"the delivery limit", asQuorum, func(k rabbit) {
		k.govern(toDeadQueue + `,"delivery-limit":1`)
		k.rejectNext("work", true)
		k.yields("dead")
		k.rejectNext("work", true)
		k.yields("dead", "a")
	}},
	{"waiting dead letters follow the exchange", asQuorum, func(k rabbit) {
		const parks = `"dead-letter-strategy":"at-least-once","overflow":"reject-publish",`
		k.govern(parks + `"dead-letter-exchange":"missing"`)
		k.rejectNext("work", false)
		k.sleep(parkedRetry)
		k.govern(parks + toDeadQueue)
		k.sleep(parkedRetry)
		k.yields("dead", "a")
		k.govern(parks + `"dead-letter-exchange":"missing"`)
		k.rejectNext("work", false)
		k.sleep(parkedRetry)
		k.ungovern()
		k.yields("work", "c")
		k.govern(parks + toDeadQueue)
		k.sleep(parkedRetry)
		k.yields("dead")
	}},
	{"the expiry counts from the policy", "", func(k rabbit) {
		k.declare("work", "")
		k.sleep(4 * time.Second)
		k.govern(`"expires":5000`)
		k.sleep(4 * time.Second)
		k.ungovern()
		k.sleep(10 * time.Second)
		k.api("GET", "queues/%2F/work", "", "200")
		k.govern(`"expires":5000`)
		k.sleep(7 * time.Second)
		k.api("GET", "queues/%2F/work", "", "404")
	}},
	{"a timeout reaches an earlier delivery", "", func(k rabbit) {
		holder := k.second()
		holder.hold("work")
		k.govern(`"consumer-timeout":5000`)
		k.sleep(3 * time.Second)
		k.yields("work", "b", "c")
		holder.closes(amqpwire.PreconditionFailed)
		k.yields("work", "a")
	}},
	{"alternate exchanges", "", func(k rabbit) {
		publish := func(exchange, body string) {
			k.publishWith(amqpMethod{Exchange: exchange, Key: "key"}, amqpwire.Properties{}, body)
			k.flush()
		}
		k.exchange("orders", "direct", "")
		k.bind("dead", "amq.fanout", "")
		publish("orders", "before")
		k.api("PUT", policyPath, policyOf(`^(?!amq\.topic)`, `"alternate-exchange":"amq.fanout"`), "201")
		k.exchange("orders", "direct", "")
		for _, exchange := range []string{"orders", "amq.direct", "amq.topic", ""} {
			publish(exchange, "from "+exchange)
		}
		k.ungovern()
		publish("orders", "after")
		k.yields("dead", "from orders", "from amq.direct")
	}},
}

func TestPoliciesApplyToAQueueWithMessages(t *testing.T) {
	for _, c := range policyCases {
		t.Run(c.name, func(t *testing.T) {
			q := newRabbits(t, 2, metadata.LevelNewest)
			q.asRabbit(func(k rabbit) {
				k.declare("dead", "")
				k.declare("work", c.arguments)
				k.fill("work", "a", "b", "c")
				c.script(k)
			})
		})
	}
}

func TestPoliciesStayInTheirProtocolAndTheirVirtualHost(t *testing.T) {
	q := newRabbits(t, 1, metadata.LevelNewest)
	q.declare("work-sqs", nil)
	q.asRabbit(func(k rabbit) {
		k.api("PUT", "vhosts/shop", "", "201")
		k.api("PUT", "queues/shop/work", "", "201")
		k.fill("work-sqs", "kept")
		k.api("PUT", policyPath, policyOf("", `"max-length":0,"expires":1`), "201")
		k.api("PUT", "policies/shop/p", policyOf("^work$", `"max-length":5,"ha-mode":"all"`), "201")
		k.api("PUT", "operator-policies/shop/cap", policyOf("", `"max-length":3`), "201")
		k.sleep(time.Second)
		k.api("GET", "queues/shop/work", "", `200 {"arguments":{"x-queue-type":"classic"}.*`+
			`"effective_policy_definition":{"ha-mode":"all","max-length":3}.*"operator_policy":"cap".*"policy":"p"`)
		k.api("GET", "policies/shop/p", "", `200 {"apply-to":"all",.*"harmless_keys":\["ha-mode"\]`)
		k.api("DELETE", "vhosts/shop", "", "204")
		k.api("PUT", "vhosts/shop", "", "201")
		k.api("GET", "policies/shop", "", `200 \[\]`)
		k.api("GET", "operator-policies", "", `200 \[\]`)
		k.api("DELETE", "policies/shop/p", "", "404")
		k.api("PUT", policyPath, `"definition":{"max-length":0}`, "400 .*needs a pattern")
		k.api("PUT", policyPath, policyOf("", `"federation-upstream-set":"all"`), "400 .*no federation")
	})
	assert.Len(t, q.receiveFrom(bus.Queue{Name: "work-sqs"}, 1, time.Minute, 0), 1)
}

func TestPoliciesNeedTheirFeatureLevel(t *testing.T) {
	newRabbits(t, 1, metadata.LevelDelivery).asRabbit(func(k rabbit) {
		k.api("PUT", policyPath, policyOf("", toDeadQueue), "400 .*feature level 8")
		k.api("GET", "policies", "", `200 \[\]`)
	})
}

func TestAPolicyChangeWaitsForALeaderThatHasMissedIt(t *testing.T) {
	q := newRabbits(t, 2, metadata.LevelNewest)
	q.declare(wireTopic, func(s *bus.Settings) { s.Attributes = map[string]string{queuedef.AMQPType: "classic"} })
	leader := q.owner().m.Name()
	q.asRabbit(func(k rabbit) {
		k.api("PUT", policyPath, policyOf("", `"max-length":1`), "201")
		k.fill(wireTopic, "dropped", "kept")
		k.yields(wireTopic, "kept")
		q.w.Block(q.control.Name(), leader)
		k.h.Go(k.sc, "heal", func(sc *host.Scope) {
			_ = k.h.Sleep(sc, clusterLease/3) // the test may end first
			q.w.Heal()
		})
		k.ungovern()
		k.fill(wireTopic, "a", "b")
		k.yields(wireTopic, "a", "b")
	})
}

func TestAPolicyExpiresNoQueueWhoseConsumerAnEarlierLeaderKnew(t *testing.T) {
	q := newRabbits(t, 2, metadata.LevelNewest)
	q.declare(wireTopic, func(s *bus.Settings) { s.Attributes = map[string]string{queuedef.AMQPType: "classic"} })
	use := func(action queuedef.Action) error {
		return q.try(func(c bus.Client, sc *host.Scope) error {
			return errorOf(c.Use(sc, q.queue, bus.Use{Action: action, Consumer: 1}))
		})
	}
	assert.NoError(t, use(queuedef.Subscribe))
	q.asRabbit(func(k rabbit) { k.api("PUT", policyPath, policyOf("", `"expires":1000`), "201") })
	q.moveTo(q.via)
	q.pass(bus.RenewEvery)
	assert.NoError(t, use(queuedef.Renew))
	q.pass(2 * bus.RenewedLease)
	assert.ErrorIs(t, use(queuedef.Touch), bus.ErrNotFound)
}

// While a standalone server opens a new queue, its table of policies lags behind its metadata.
func TestConcurrentPolicyChangesOnAStandaloneServer(t *testing.T) {
	const authors, policies = 8, 32
	onSmallestServer(t, func(dial func(string) *wire) {
		first := dial(rabbitAPIPort)
		create := func(sc *host.Scope, path, members string) {
			k := &wire{t: t, h: first.h, sc: sc, addr: first.addr}
			k.connect()
			defer k.close()
			body := []byte("{" + members + "}")
			request := httpwire.Request{Method: "PUT", Target: "/api/" + path, Host: "localhost", Length: int64(len(body))}
			response, err := simhttp.NewClient(k.conn).Do(request, body)
			k.must(err)
			assert.Equal(t, 201, response.Status, "%s: %s", path, response.Body)
		}
		first.must(fanout.Each(first.sc, first.h, policies, authors, func(sc *host.Scope, i int) error {
			create(sc, fmt.Sprintf("queues/%%2F/q%d", i), "")
			create(sc, fmt.Sprintf("policies/%%2F/p%d", i), policyOf("^q", `"max-length":1`))
			return nil
		}))
	})
}
