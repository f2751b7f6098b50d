//go:build integration

package amqp

import (
	"fmt"
	"net"
	"regexp"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// client is a channel in confirm mode.
type client struct {
	*amqp.Channel
	t      *testing.T
	conn   *amqp.Connection
	closed chan *amqp.Error
}

// prefixGuard fails its test when the broker sends a tenant's prefix.
type prefixGuard struct {
	net.Conn
	t *testing.T
}

func (g prefixGuard) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	if tenantPrefix.Match(p[:n]) {
		g.t.Errorf("the broker sent a stored name in %q", p[:n])
	}
	return n, err
}

var tenantPrefix = regexp.MustCompile(`ns.(red|blue)|vhost-`)

func dial(t *testing.T, url string) client {
	t.Helper()
	conn, err := amqp.DialConfig(url, amqp.Config{Dial: func(network, addr string) (net.Conn, error) {
		conn, err := net.Dial(network, addr)
		return prefixGuard{conn, t}, err
	}})
	check(t, err)
	t.Cleanup(func() { _ = conn.Close() }) // the test may have closed it
	return open(t, conn)
}

func open(t *testing.T, conn *amqp.Connection) client {
	t.Helper()
	ch, err := conn.Channel()
	check(t, err)
	check(t, ch.Confirm(false))
	return client{ch, t, conn, ch.NotifyClose(make(chan *amqp.Error, 1))}
}

func (c client) tryDeclare(queue string, args amqp.Table) error {
	_, err := c.QueueDeclare(queue, true, false, false, false, args)
	return err
}

func (c client) declare(queue string, args amqp.Table) {
	c.t.Helper()
	check(c.t, c.tryDeclare(queue, args))
}

func (c client) declareExchange(name, kind string) error {
	return c.ExchangeDeclare(name, kind, true, false, false, false, nil)
}

func (c client) bind(queue, exchange, key string) {
	c.t.Helper()
	check(c.t, c.QueueBind(queue, key, exchange, false, nil))
}

// send returns why the channel was closed instead of confirming.
func (c client) send(exchange, key string, m amqp.Publishing) error {
	confirm, err := c.PublishWithDeferredConfirm(exchange, key, true, false, m)
	if err == nil && !confirm.Wait() {
		return next(c.t, c.closed)
	}
	return err
}

func (c client) publish(exchange, key string, bodies ...string) {
	c.t.Helper()
	for _, body := range bodies {
		check(c.t, c.send(exchange, key, amqp.Publishing{Body: []byte(body)}))
	}
}

func (c client) get(queue string) (d amqp.Delivery) {
	c.t.Helper()
	eventually(c.t, queue+" has a message", func() (found bool) {
		var err error
		d, found, err = c.Get(queue, false)
		check(c.t, err)
		return found
	})
	return d
}

func (c client) drain(queue string) (bodies []string) {
	c.t.Helper()
	for {
		d, found, err := c.Get(queue, true)
		check(c.t, err)
		if !found {
			return bodies
		}
		bodies = append(bodies, string(d.Body))
	}
}

func (c client) consume(queue, tag string) <-chan amqp.Delivery {
	c.t.Helper()
	deliveries, err := c.Consume(queue, tag, false, false, false, false, nil)
	check(c.t, err)
	return deliveries
}

func (c client) ready(queue string) int {
	c.t.Helper()
	q, err := c.QueueDeclarePassive(queue, false, false, false, false, nil)
	check(c.t, err)
	return q.Messages
}

// probe returns the code of a passive declaration, on a channel of its own.
func (c client) probe(queue string) int {
	_, err := open(c.t, c.conn).QueueDeclarePassive(queue, false, false, false, false, nil)
	return codeOf(err)
}

// TestBehavior expects what RabbitMQ 4.2 does.
func TestBehavior(t *testing.T) { testBehavior(t, startServerOrPeer(t)) }

func testBehavior(t *testing.T, url string) {
	for name, test := range map[string]func(*testing.T, client, client){
		"routing": testRouting, "acknowledgements": testAcknowledgements, "prefetch": testPrefetch,
		"dead letters": testDeadLetters, "lifetimes": testLifetimes, "consumers": testConsumers, "errors": testErrors,
		"transactions": testTransactions, "bound exchanges": testBoundExchanges, "direct replies": testDirectReplies,
		"racing declarations": testRacingDeclarations, "last dead letters": testLastDeadLetters,
		"delivery counts": testDeliveryCounts, "headers": testHeaders, "copy keys": testCopyKeys,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, dial(t, url), dial(t, url))
		})
	}
}

func testRouting(t *testing.T, c, other client) {
	returns := other.NotifyReturn(make(chan amqp.Return, 10))
	for kind, want := range map[string]string{
		"direct": "[a.b] [] 3", "fanout": "[a.b a a.b.c x] [a.b a a.b.c x] 0", "topic": "[a.b a a.b.c] [a.b] 1",
	} {
		check(t, c.declareExchange(kind, kind))
		c.declare(kind+"-1", nil)
		c.declare(kind+"-2", nil)
		c.bind(kind+"-1", kind, "a.b")
		c.bind(kind+"-1", kind, "a.#")
		c.bind(kind+"-2", kind, "*.b")
		for _, key := range []string{"a.b", "a", "a.b.c", "x"} {
			other.publish(kind, key, key)
		}
		equal(t, want, c.drain(kind+"-1"), c.drain(kind+"-2"), len(returns))
		for len(returns) > 0 {
			equal(t, "312", (<-returns).ReplyCode)
		}
	}
	check(t, c.QueueUnbind("topic-1", "a.#", "topic", nil))
	check(t, c.ExchangeDelete("fanout", false, false))
	check(t, c.declareExchange("fanout", "fanout"))
	other.publish("topic", "a", "unbound")
	other.publish("fanout", "", "a new exchange")
	other.publish("", "no such queue", "missing")
	equal(t, "3", len(returns))
}

func testAcknowledgements(t *testing.T, c, other client) {
	c.declare("acks", nil)
	c.publish("", "acks", "1", "2", "3", "4", "5", "6")
	var held []amqp.Delivery
	for range 5 {
		held = append(held, other.get("acks"))
	}
	equal(t, "5 false", held[0].MessageCount, held[0].Redelivered)
	check(t, held[1].Ack(true))
	check(t, held[3].Reject(false))
	purged, err := other.QueuePurge("acks", false)
	equal(t, "1 <nil>", purged, err)
	check(t, held[3].Ack(false))
	equal(t, "406", next(t, other.closed).Code)
	again := c.get("acks")
	equal(t, "3 true [5]", string(again.Body), again.Redelivered, c.drain("acks"))
}

func testPrefetch(t *testing.T, c, other client) {
	c.declare("prefetch", nil)
	c.publish("", "prefetch", "1", "2", "3")
	check(t, other.Qos(1, 0, false))
	deliveries := other.consume("prefetch", "")
	check(t, next(t, deliveries).Nack(false, true))
	again := next(t, deliveries)
	equal(t, "1 true 2", string(again.Body), again.Redelivered, c.ready("prefetch"))
	shared := open(t, other.conn)
	check(t, shared.Qos(1, 0, true))
	deliveries = shared.consume("prefetch", "")
	equal(t, "2 1", string(next(t, deliveries).Body), c.ready("prefetch"))
	check(t, shared.Qos(2, 0, true))
	equal(t, "3", string(next(t, deliveries).Body))
	check(t, other.conn.Close())
	eventually(t, "the messages are back", func() bool { return c.ready("prefetch") == 3 })
	equal(t, "[1 2 3]", c.drain("prefetch"))
}

func deathsOf(d amqp.Delivery) (text string) {
	for _, entry := range d.Headers["x-death"].([]any) {
		e := entry.(amqp.Table)
		text += fmt.Sprintln(e["queue"], e["reason"], e["count"], e["exchange"], e["routing-keys"], e["original-expiration"])
	}
	return text + fmt.Sprint(d.Headers["x-first-death-queue"], " ", d.Headers["x-last-death-reason"])
}

func testDeadLetters(t *testing.T, c, _ client) {
	check(t, c.declareExchange("retry", "direct"))
	c.declare("work", amqp.Table{"x-dead-letter-exchange": "retry"})
	c.declare("wait", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "work", "x-message-ttl": 50})
	c.bind("wait", "retry", "work")
	check(t, c.send("", "work", amqp.Publishing{Body: []byte("job"), Headers: amqp.Table{"own": "text"}}))
	check(t, c.get("work").Reject(false))
	check(t, c.get("work").Nack(false, false))
	d := c.get("work")
	equal(t, "wait expired 2 retry [work] <nil>\nwork rejected 2  [work] <nil>\nwork expired text job false",
		deathsOf(d), d.Headers["own"], string(d.Body), d.Redelivered)

	c.declare("later", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "work"})
	check(t, c.send("", "later", amqp.Publishing{Expiration: "100"}))
	d = c.get("work")
	equal(t, "later expired 1  [later] 100\nlater expired true", deathsOf(d), d.Expiration == "")

	c.declare("cycle", amqp.Table{"x-dead-letter-exchange": "", "x-message-ttl": 20})
	c.publish("", "cycle", "dropped")
	eventually(t, "the cycle is empty", func() bool { return c.ready("cycle") == 0 })
}

func testLifetimes(t *testing.T, c, other client) {
	check(t, c.ExchangeDeclare("temporary", "fanout", false, true, false, false, nil))
	private, err := other.QueueDeclare("", false, false, true, false, nil)
	check(t, err)
	other.bind(private.Name, "temporary", "")
	equal(t, "405 0", c.probe(private.Name), other.probe(private.Name))
	check(t, other.conn.Close())
	eventually(t, "the exclusive queue is gone", func() bool { return c.probe(private.Name) == 404 })
	equal(t, "404", codeOf(open(t, c.conn).ExchangeDeclarePassive("temporary", "fanout", false, true, false, false, nil)))

	_, err = c.QueueDeclare("auto", true, true, false, false, nil)
	check(t, err)
	c.consume("auto", "first")
	c.consume("auto", "second")
	check(t, c.Cancel("first", false))
	equal(t, "0", c.probe("auto"))
	check(t, c.Cancel("second", false))
	equal(t, "404", c.probe("auto"))

	c.declare("expires", amqp.Table{"x-expires": 200})
	eventually(t, "the unused queue is gone", func() bool {
		time.Sleep(500 * time.Millisecond) // a probe is a use
		return c.probe("expires") == 404
	})
}

func testConsumers(t *testing.T, c, other client) {
	c.declare("consumed", nil)
	cancels := other.NotifyCancel(make(chan string, 1))
	_, err := other.Consume("consumed", "alone", false, true, false, false, nil)
	check(t, err)
	q, err := c.QueueDeclare("consumed", true, false, false, false, nil)
	equal(t, "1 <nil>", q.Consumers, err)
	_, second := open(t, c.conn).Consume("consumed", "", false, false, false, false, nil)
	_, inUse := open(t, c.conn).QueueDelete("consumed", true, false, false)
	equal(t, "403 406", codeOf(second), codeOf(inUse))
	_, err = c.QueueDelete("consumed", false, false, false)
	check(t, err)
	equal(t, "alone", next(t, cancels))
}

func testErrors(t *testing.T, c, _ client) {
	c.declare("errors", amqp.Table{"x-message-ttl": 1000})
	check(t, c.ExchangeDeclare("internal", "topic", true, false, true, false, nil))
	for name, do := range map[string]func(client) error{
		"406 other TTL":    func(c client) error { return c.tryDeclare("errors", nil) },
		"406 bad TTL":      func(c client) error { return c.tryDeclare("bad", amqp.Table{"x-message-ttl": "1"}) },
		"406 key alone":    func(c client) error { return c.tryDeclare("bad", amqp.Table{"x-dead-letter-routing-key": ""}) },
		"403 reserved":     func(c client) error { return c.tryDeclare("amq.mine", nil) },
		"406 other type":   func(c client) error { return c.declareExchange("amq.topic", "direct") },
		"406 unknown type": func(c client) error { return c.declareExchange("bad", "x-none") },
		"403 predefined":   func(c client) error { return c.ExchangeDelete("amq.topic", false, false) },
		"403 default":      func(c client) error { return c.QueueBind("errors", "", "", false, nil) },
		"404 bind":         func(c client) error { return c.QueueBind("errors", "", "none", false, nil) },
		"404 publish":      func(c client) error { return c.send("none", "", amqp.Publishing{}) },
		"403 internal":     func(c client) error { return c.send("internal", "", amqp.Publishing{}) },
		"406 expiration":   func(c client) error { return c.send("", "errors", amqp.Publishing{Expiration: "soon"}) },
		"406 user":         func(c client) error { return c.send("", "errors", amqp.Publishing{UserId: "other"}) },
		"406 reply": func(c client) error {
			return c.send("", "errors", amqp.Publishing{ReplyTo: "amq.rabbitmq.reply-to"})
		},
	} {
		equal(t, name, codeOf(do(open(t, c.conn))), name[4:])
	}
}

func testTransactions(t *testing.T, c, other client) {
	c.declare("tx", nil)
	c.publish("", "tx", "input")
	tx, err := other.conn.Channel()
	check(t, err)
	check(t, tx.Tx())
	input, _, err := tx.Get("tx", false)
	check(t, err)
	for _, end := range []func() error{tx.TxRollback, tx.TxCommit} {
		check(t, input.Ack(false))
		check(t, tx.Publish("", "tx", false, false, amqp.Publishing{Body: []byte("output")}))
		check(t, tx.Flow(true))
		equal(t, "0", c.ready("tx"))
		check(t, end())
	}
	output, _, err := tx.Get("tx", false)
	check(t, err)
	check(t, output.Ack(false))
	closed := tx.NotifyClose(make(chan *amqp.Error, 1))
	check(t, tx.Publish("", "tx", false, false, amqp.Publishing{Body: []byte("uncommitted")}))
	check(t, tx.Publish("none", "", false, false, amqp.Publishing{}))
	equal(t, "404", next(t, closed).Code)
	equal(t, "output []", string(c.get("tx").Body), c.drain("tx"))
	equal(t, "406 406", codeOf(open(t, c.conn).Tx()), codeOf(open(t, c.conn).TxCommit()))
}

func testBoundExchanges(t *testing.T, c, _ client) {
	check(t, c.ExchangeDeclare("front", "topic", false, true, false, false, nil))
	check(t, c.declareExchange("middle", "fanout"))
	c.declare("linked", nil)
	c.bind("linked", "middle", "")
	c.bind("linked", "amq.direct", "a.b")
	for _, link := range [][3]string{{"middle", "a.*", "front"}, {"amq.direct", "", "middle"}, {"front", "", "middle"}} {
		check(t, c.ExchangeBind(link[0], link[1], link[2], false, nil))
	}
	for _, key := range []string{"a.b", "x", "a.c"} {
		c.publish("front", key, key)
	}
	first := c.get("linked")
	equal(t, "front a.b [a.c]", first.Exchange, first.RoutingKey, c.drain("linked"))
	equal(t, "406", codeOf(open(t, c.conn).ExchangeDelete("front", true, false)))
	check(t, c.QueueUnbind("linked", "", "middle", nil))
	c.publish("front", "a.b", "through three")
	check(t, c.ExchangeUnbind("amq.direct", "", "middle", false, nil))
	c.publish("front", "a.b", "unbound")
	equal(t, "[through three]", c.drain("linked"))
	check(t, c.ExchangeDelete("middle", false, false))
	equal(t, "404", codeOf(open(t, c.conn).ExchangeDeclarePassive("front", "topic", false, true, false, false, nil)))
}

func testDirectReplies(t *testing.T, c, other client) {
	c.declare("rpc@host", nil)
	replies, err := c.Consume("amq.rabbitmq.reply-to", "", true, false, false, false, nil)
	check(t, err)
	check(t, c.send("", "rpc@host", amqp.Publishing{ReplyTo: "amq.rabbitmq.reply-to"}))
	other.publish("", other.get("rpc@host").ReplyTo, "reply")
	equal(t, "reply", string(next(t, replies).Body))
}

func testRacingDeclarations(t *testing.T, c, other client) {
	for round := range 10 {
		var racers sync.WaitGroup
		for i, racer := range []client{c, other} {
			racers.Go(func() {
				time.Sleep(time.Duration(i*round) * 300 * time.Microsecond)
				if err := racer.tryDeclare(fmt.Sprint("race-", round), nil); err != nil {
					t.Error(err)
				}
			})
		}
		racers.Wait()
	}
}

func testLastDeadLetters(t *testing.T, c, other client) {
	c.declare("grave", nil)
	args := amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "grave"}
	for _, exclusive := range []bool{false, true} {
		_, err := other.QueueDeclare("brief", !exclusive, !exclusive, exclusive, false, args)
		check(t, err)
		other.publish("", "brief", "last")
		check(t, next(t, other.consume("brief", "brief")).Reject(false))
		if exclusive {
			check(t, other.conn.Close())
		} else {
			check(t, other.Cancel("brief", false))
		}
		equal(t, "last", string(c.get("grave").Body))
	}
}

func testDeliveryCounts(t *testing.T, c, _ client) {
	c.declare("counted", amqp.Table{"x-queue-type": "quorum"})
	c.publish("", "counted", "poison")
	for range 2 {
		check(t, c.get("counted").Reject(true))
	}
	equal(t, "2", c.get("counted").Headers["x-delivery-count"])
}
