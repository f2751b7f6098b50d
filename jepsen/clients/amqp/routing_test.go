//go:build integration

package amqp

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/weirmq/weir/broker/messaging/amqpwire"
)

func (c client) publishWith(exchange, key, body string, headers amqp.Table) {
	c.t.Helper()
	check(c.t, c.send(exchange, key, amqp.Publishing{Body: []byte(body), Headers: headers}))
}

func testHeaders(t *testing.T, c, other client) {
	check(t, c.ExchangeDeclare("sorter", "headers", true, false, false, false, amqp.Table{"alternate-exchange": "rest"}))
	check(t, c.ExchangeDeclare("rest", "fanout", true, false, true, false, amqp.Table{"alternate-exchange": "sorter"}))
	c.declare("sorted", nil)
	c.declare("unsorted", nil)
	c.publish("sorter", "", "in a cycle")
	c.bind("unsorted", "rest", "")
	large, urgent := amqp.Table{"kind": "pdf", "size": int64(2)}, amqp.Table{"x-match": "any", "urgent": true, "vip": true}
	check(t, c.QueueBind("sorted", "", "sorter", false, large))
	check(t, c.QueueBind("sorted", "", "sorter", false, urgent))
	c.publishWith("sorter", "", "large", amqp.Table{"kind": "pdf", "size": int16(2)})
	c.publishWith("sorter", "", "small", amqp.Table{"kind": "pdf", "size": 1})
	check(t, c.QueueUnbind("sorted", "", "sorter", large))
	c.publishWith("sorter", "", "unbound", large)
	c.publishWith("sorter", "", "urgent", amqp.Table{"urgent": true})
	equal(t, "[large urgent] [small unbound]", c.drain("sorted"), c.drain("unsorted"))
	equal(t, "406 406", codeOf(c.QueueBind("sorted", "", "amq.match", false, amqp.Table{"x-match": "some"})),
		codeOf(other.declareExchange("sorter", "headers")))
}

func testCopyKeys(t *testing.T, c, _ client) {
	c.declare("to", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "bcc"})
	c.declare("cc", nil)
	c.declare("bcc", nil)
	c.publishWith("", "to", "mail", amqp.Table{"CC": []any{"cc"}, "BCC": []any{"bcc", "cc", 7}})
	d := c.get("to")
	equal(t, "map[CC:[cc]] [mail] [mail]", d.Headers, c.drain("cc"), c.drain("bcc"))
	check(t, d.Reject(false))
	dead := c.get("bcc").Headers
	equal(t, "<nil> [to cc] []", dead["CC"], dead["x-death"].([]any)[0].(amqp.Table)["routing-keys"], c.drain("cc"))
}

func TestDelayedMessages(t *testing.T) {
	t.Parallel()
	c := dial(t, startTenants(t).url("red"))
	check(t, c.ExchangeDeclare("later", "x-delayed-message", true, false, false, false,
		amqp.Table{"x-delayed-type": "topic"}))
	c.declare("q", nil)
	c.bind("q", "later", "a.*")
	c.publishWith("later", "a.b", "next month", amqp.Table{"x-delay": int64(30 * 24 * 3600 * 1000)})
	c.publishWith("later", "a.b", "soon", amqp.Table{"x-delay": "200"})
	d := c.get("q")
	equal(t, "soon later a.b map[x-delay:-200]", string(d.Body), d.Exchange, d.RoutingKey, d.Headers)
	c.publish("later", "a.b", "now")
	equal(t, "1 [now]", c.ready("q"), c.drain("q"))
	equal(t, "406", codeOf(c.declareExchange("untyped", "x-delayed-message")))
}

func TestLargeBodiesOfManyConnectionsTakeTurns(t *testing.T) {
	t.Parallel()
	const publishers = 12
	url := startServer(t, "", "--memory", "1GiB", "--wal-size", "256MiB").url("guest")
	c := dial(t, url)
	c.declare("q", nil)
	message := amqp.Publishing{Body: make([]byte, 16<<20)}
	outcomes := make(chan error, publishers)
	for range publishers {
		publisher := dial(t, url)
		go func() { outcomes <- publisher.PublishWithContext(t.Context(), "", "q", false, false, message) }()
	}
	for range publishers {
		check(t, <-outcomes)
	}
	eventually(t, "the queue has every message", func() bool { return c.ready("q") == publishers })
}

func TestVirtualHosts(t *testing.T) {
	t.Parallel()
	s := startServer(t, "")
	s.weir("", "vhost create shop /dev.1")
	t.Run("together", func(t *testing.T) {
		testBehavior(t, s.url("guest")+"shop")
		testBehavior(t, s.url("guest")+"%2Fdev.1")
	})
	c := dial(t, s.url("guest")+"shop")
	equal(t, "0 404", c.probe("sorted"), dial(t, s.url("guest")).probe("sorted"))
	s.weir("", "vhost delete shop")
	equal(t, "320", codeOf(c.tryDeclare("late", nil)))
	left := s.weir("", "vhost list") + s.weir("", "queue list") + s.weir("", "exchange list")
	equal(t, "false", strings.Contains(left, "shop"))
	equal(t, "0", dial(t, s.url("guest")+"%2Fdev.1").probe("sorted"))
}

func TestUpdateSecret(t *testing.T) {
	t.Parallel()
	s := startTenants(t)
	c := dial(t, s.url("red"))
	s.weir("new\n", "user set red")
	check(t, c.conn.UpdateSecret("new", "rotated"))
	c.declare("q", nil)
	equal(t, "530", codeOf(c.conn.UpdateSecret("guest", "stale")))
}

func TestAConsumerTimesOut(t *testing.T) {
	t.Parallel()
	c := dial(t, startServer(t, "").url("guest"))
	c.declare("q", amqp.Table{"x-consumer-timeout": 500})
	c.publish("", "q", "job")
	next(t, c.consume("q", "hanging"))
	equal(t, "406", next(t, c.closed).Code)
	d := open(t, c.conn).get("q")
	equal(t, "job true", string(d.Body), d.Redelivered)
}

func TestTheDefaultConsumerTimeoutIsASetting(t *testing.T) {
	t.Parallel()
	c := dial(t, startServer(t, "", "--amqp-consumer-timeout", "500ms").url("guest"))
	c.declare("q", nil)
	c.publish("", "q", "job")
	c.get("q")
	equal(t, "406", next(t, c.closed).Code)
}

func TestResponsesToLogins(t *testing.T) {
	t.Parallel()
	free, guarded := startServer(t, ""), startTenants(t)
	// The method after connection.start, if any.
	logIn := func(s *server, mechanism string, capabilities amqpwire.Table) (response amqpwire.Method) {
		conn, err := net.Dial("tcp", s.Addr("amqp"))
		check(t, err)
		check(t, conn.SetDeadline(time.Now().Add(patience)))
		m := amqpwire.Method{ID: amqpwire.ConnectionStartOK, Text: mechanism, Data: []byte("\x00red\x00wrong")}
		m.Args = m.Args.With("capabilities", capabilities.Value())
		_, err = conn.Write(m.Append([]byte(amqpwire.ProtocolHeader), 0))
		check(t, err)
		for range 2 {
			prefix := make([]byte, amqpwire.PrefixBytes)
			if _, err := io.ReadFull(conn, prefix); err != nil {
				response = amqpwire.Method{}
				break
			}
			rest := make([]byte, amqpwire.FrameSize(prefix)-amqpwire.PrefixBytes)
			_, err = io.ReadFull(conn, rest)
			check(t, errors.Join(err, response.Decode(rest[:len(rest)-1])))
		}
		check(t, conn.Close())
		return response
	}
	wantsReason := amqpwire.Table{}.With("authentication_failure_close", amqpwire.True())
	equal(t, "true 403 403 0", logIn(free, "ANONYMOUS", nil).ID == amqpwire.ConnectionTune,
		int(logIn(guarded, "ANONYMOUS", nil).Code), int(logIn(guarded, "PLAIN", wantsReason).Code),
		int(logIn(guarded, "PLAIN", nil).ID))
}
