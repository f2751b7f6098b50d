package amqp_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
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
func govern(k testrig.AMQPClient, keys string) {
	k.API("PUT", policyPath, policyOf("^work", keys), "20[14]")
}

func ungovern(k testrig.AMQPClient) { k.API("DELETE", policyPath, "", "204") }

func rejectNext(k testrig.AMQPClient, queue string, requeue bool) {
	k.Post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.Hold(queue), Requeue: requeue})
	k.Flush()
}

// Each case begins with the messages a, b and c in the queue work, and an empty queue dead.
var policyCases = []struct {
	name, arguments string
	script          func(k testrig.AMQPClient)
}{
	{"dead letters begin and end", "", func(k testrig.AMQPClient) {
		govern(k, toDeadQueue)
		k.Declare("work", "")
		k.Refuses(amqpwire.PreconditionFailed, k.Declaration("work", `"x-dead-letter-exchange":""`))
		rejectNext(k, "work", false)
		k.Yields("dead", "a")
		ungovern(k)
		rejectNext(k, "work", false)
		k.Yields("dead")
		k.Yields("work", "c")
	}},
	{"a length limit cuts the backlog", "", func(k testrig.AMQPClient) {
		govern(k, toDeadQueue+`,"max-length":1`)
		k.Yields("dead", "a", "b")
		ungovern(k)
		k.Fill("work", "d", "e")
		k.Yields("work", "c", "d", "e")
	}},
	{"a limit in bytes weighs what was only counted", `"x-max-length":10`, func(k testrig.AMQPClient) {
		k.Sleep(time.Second)
		govern(k, `"max-length-bytes":2`)
		k.Yields("work", "b", "c")
	}},
	{"a full queue refuses", "", func(k testrig.AMQPClient) {
		govern(k, `"max-length":1,"overflow":"reject-publish"`)
		k.Fill("work", "d")
		ungovern(k)
		k.Fill("work", "e")
		k.Yields("work", "a", "b", "c", "e")
	}},
	{"a message keeps the TTL of its arrival", "", func(k testrig.AMQPClient) {
		govern(k, `"message-ttl":1000`)
		k.Fill("work", "d")
		k.Sleep(2 * time.Second)
		ungovern(k)
		k.Fill("work", "e")
		k.Sleep(2 * time.Second)
		k.Yields("work", "a", "b", "c", "e")
	}},
	{"the delivery limit", asQuorum, func(k testrig.AMQPClient) {
		govern(k, toDeadQueue+`,"delivery-limit":1`)
		rejectNext(k, "work", true)
		k.Yields("dead")
		rejectNext(k, "work", true)
		k.Yields("dead", "a")
	}},
	{"waiting dead letters follow the exchange", asQuorum, func(k testrig.AMQPClient) {
		const parks = `"dead-letter-strategy":"at-least-once","overflow":"reject-publish",`
		govern(k, parks+`"dead-letter-exchange":"missing"`)
		rejectNext(k, "work", false)
		k.Sleep(parkedRetry)
		govern(k, parks+toDeadQueue)
		k.Sleep(parkedRetry)
		k.Yields("dead", "a")
		govern(k, parks+`"dead-letter-exchange":"missing"`)
		rejectNext(k, "work", false)
		k.Sleep(parkedRetry)
		ungovern(k)
		k.Yields("work", "c")
		govern(k, parks+toDeadQueue)
		k.Sleep(parkedRetry)
		k.Yields("dead")
	}},
	{"the expiry counts from the policy", "", func(k testrig.AMQPClient) {
		k.Declare("work", "")
		k.Sleep(4 * time.Second)
		govern(k, `"expires":5000`)
		k.Sleep(4 * time.Second)
		ungovern(k)
		k.Sleep(10 * time.Second)
		k.API("GET", "queues/%2F/work", "", "200")
		govern(k, `"expires":5000`)
		k.Sleep(7 * time.Second)
		k.API("GET", "queues/%2F/work", "", "404")
	}},
	{"a timeout reaches an earlier delivery", "", func(k testrig.AMQPClient) {
		holder := k.Second()
		holder.Hold("work")
		govern(k, `"consumer-timeout":5000`)
		k.Sleep(3 * time.Second)
		k.Yields("work", "b", "c")
		holder.Closes(amqpwire.PreconditionFailed)
		k.Yields("work", "a")
	}},
	{"alternate exchanges", "", func(k testrig.AMQPClient) {
		publish := func(exchange, body string) {
			k.PublishWith(amqpMethod{Exchange: exchange, Key: "key"}, amqpwire.Properties{}, body)
			k.Flush()
		}
		k.Exchange("orders", "direct", "")
		k.Bind("dead", "amq.fanout", "")
		publish("orders", "before")
		k.API("PUT", policyPath, policyOf(`^(?!amq\.topic)`, `"alternate-exchange":"amq.fanout"`), "201")
		k.Exchange("orders", "direct", "")
		for _, exchange := range []string{"orders", "amq.direct", "amq.topic", ""} {
			publish(exchange, "from "+exchange)
		}
		ungovern(k)
		publish("orders", "after")
		k.Yields("dead", "from orders", "from amq.direct")
	}},
}

func TestPoliciesApplyToAQueueWithMessages(t *testing.T) {
	for _, c := range policyCases {
		t.Run(c.name, func(t *testing.T) {
			q := testrig.NewAMQPWithAPI(t, 2)
			q.WithAMQP(func(k testrig.AMQPClient) {
				k.Declare("dead", "")
				k.Declare("work", c.arguments)
				k.Fill("work", "a", "b", "c")
				c.script(k)
			})
		})
	}
}

func TestPoliciesStayInTheirProtocolAndTheirVirtualHost(t *testing.T) {
	q := testrig.NewAMQPWithAPI(t, 1)
	q.Declare("work-sqs", nil)
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.API("PUT", "vhosts/shop", "", "201")
		k.API("PUT", "queues/shop/work", "", "201")
		k.Fill("work-sqs", "kept")
		k.API("PUT", policyPath, policyOf("", `"max-length":0,"expires":1`), "201")
		k.API("PUT", "policies/shop/p", policyOf("^work$", `"max-length":5,"ha-mode":"all"`), "201")
		k.API("PUT", "operator-policies/shop/cap", policyOf("", `"max-length":3`), "201")
		k.Sleep(time.Second)
		k.API("GET", "queues/shop/work", "", `200 {"arguments":{"x-queue-type":"classic"}.*`+
			`"effective_policy_definition":{"ha-mode":"all","max-length":3}.*"operator_policy":"cap".*"policy":"p"`)
		k.API("GET", "policies/shop/p", "", `200 {"apply-to":"all",.*"harmless_keys":\["ha-mode"\]`)
		k.API("DELETE", "vhosts/shop", "", "204")
		k.API("PUT", "vhosts/shop", "", "201")
		k.API("GET", "policies/shop", "", `200 \[\]`)
		k.API("GET", "operator-policies", "", `200 \[\]`)
		k.API("DELETE", "policies/shop/p", "", "404")
		k.API("PUT", policyPath, `"definition":{"max-length":0}`, "400 .*needs a pattern")
		k.API("PUT", policyPath, policyOf("", `"federation-upstream-set":"all"`), "400 .*no federation")
	})
	assert.Len(t, q.ReceiveFrom(bus.Queue{Name: "work-sqs"}, 1, time.Minute, 0), 1)
}

func TestAPolicyChangeWaitsForALeaderThatHasMissedIt(t *testing.T) {
	q := testrig.NewAMQPWithAPI(t, 2)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.Attributes = map[string]string{queuedef.AMQPType: "classic"} })
	leader := q.Owner().Machine.Name()
	q.WithAMQP(func(k testrig.AMQPClient) {
		k.API("PUT", policyPath, policyOf("", `"max-length":1`), "201")
		k.Fill(testrig.Topic, "dropped", "kept")
		k.Yields(testrig.Topic, "kept")
		q.World.Block(q.Control.Name(), leader)
		k.Host.Go(k.Scope, "heal", func(sc *host.Scope) {
			_ = k.Host.Sleep(sc, testrig.ClusterLease/3) // the test may end first
			q.World.Heal()
		})
		ungovern(k)
		k.Fill(testrig.Topic, "a", "b")
		k.Yields(testrig.Topic, "a", "b")
	})
}

func TestAPolicyExpiresNoQueueWhoseConsumerAnEarlierLeaderKnew(t *testing.T) {
	q := testrig.NewAMQPWithAPI(t, 2)
	q.Declare(testrig.Topic, func(s *bus.Settings) { s.Attributes = map[string]string{queuedef.AMQPType: "classic"} })
	use := func(action queuedef.Action) error {
		return q.Try(func(c bus.Client, sc *host.Scope) error {
			return testrig.ErrorOf(c.Use(sc, q.Queue, bus.Use{Action: action, Consumer: 1}))
		})
	}
	assert.NoError(t, use(queuedef.Subscribe))
	q.WithAMQP(func(k testrig.AMQPClient) { k.API("PUT", policyPath, policyOf("", `"expires":1000`), "201") })
	q.MoveTo(q.Via)
	q.Pass(bus.RenewEvery)
	assert.NoError(t, use(queuedef.Renew))
	q.Pass(2 * bus.RenewedLease)
	assert.ErrorIs(t, use(queuedef.Touch), bus.ErrNotFound)
}

// While a standalone server opens a new queue, its table of policies lags behind its metadata.
func TestConcurrentPolicyChangesOnAStandaloneServer(t *testing.T) {
	const authors, policies = 8, 32
	testrig.OnSmallestServer(t, func(dial func(string) *testrig.Client) {
		first := dial(testrig.ManagementPort)
		create := func(sc *host.Scope, path, members string) {
			k := &testrig.Client{T: t, Host: first.Host, Scope: sc, Addr: first.Addr}
			k.Connect()
			defer k.Close()
			body := []byte("{" + members + "}")
			request := httpwire.Request{Method: "PUT", Target: "/api/" + path, Host: "localhost", Length: int64(len(body))}
			response, err := simhttp.NewClient(k.Conn).Do(request, body)
			k.Must(err)
			assert.Equal(t, 201, response.Status, "%s: %s", path, response.Body)
		}
		first.Must(fanout.Each(first.Scope, first.Host, policies, authors, func(sc *host.Scope, i int) error {
			create(sc, fmt.Sprintf("queues/%%2F/q%d", i), "")
			create(sc, fmt.Sprintf("policies/%%2F/p%d", i), policyOf("^q", `"max-length":1`))
			return nil
		}))
	})
}
