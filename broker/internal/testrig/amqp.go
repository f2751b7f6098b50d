package testrig

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

// AMQPClient is a connection with one channel. Each method takes one write, after the one of the protocol header.
// Tables of arguments are given as the members of a JSON object.
type AMQPClient struct{ *Client }

func NewAMQP(t *testing.T, brokers int) *QueueCluster {
	return QueuesOn(WithAMQPBrokers(NewCluster(t, 0), brokers))
}

func WithAMQPBrokers(c *Cluster, brokers int) *Cluster {
	for range brokers {
		m := c.Add()
		m.Configure = func(_ host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
			cfg.Listeners.AMQP = []broker.Listener{{Listen: m.Machine.Name() + ":" + AMQPPort}}
			return s
		}
		c.Start(m)
		c.AwaitServing(m)
	}
	return c
}

func (c *Client) AMQP() AMQPClient { return AMQPClient{Client: c.Dial(AMQPPort)}.LogIn("guest") }

// LogIn opens the connection as a user whose password is "pw".
func (c AMQPClient) LogIn(user string) AMQPClient {
	return c.Open(amqpconn.Handshake{Credentials: amqpconn.Plain(user, "pw")})
}

// Open opens the connection and its channel.
func (c AMQPClient) Open(handshake amqpconn.Handshake) AMQPClient {
	for _, step := range handshake.Steps() {
		c.Write(step.Request)
		if step.Response != 0 {
			c.Await(step.Response)
		}
	}
	return c
}

// Post sends a method and does not wait.
func (c AMQPClient) Post(m amqpwire.Method) { c.Write(amqpconn.Encode(m)) }

// Call waits for the response, which has the next id.
func (c AMQPClient) Call(m amqpwire.Method) amqpwire.Method {
	c.Post(m)
	return c.Await(m.ID + 1)
}

func (c AMQPClient) Publish(exchange, key string) { c.PublishBody(exchange, key, "body") }

func (c AMQPClient) PublishBody(exchange, key, body string) {
	m := amqpwire.Method{ID: amqpwire.BasicPublish, Exchange: exchange, Key: key, Mandatory: true}
	c.Write(amqpconn.EncodeContent(m, amqpwire.Properties{}, []byte(body)))
}

// Await requires the next method.
func (c AMQPClient) Await(id amqpwire.MethodID) amqpwire.Method {
	m := c.Next()
	c.Expect(m.ID == id, "the method is %x, and not %x with %q", id, m.ID, m.Text)
	return m
}

// Next skips the content of the previous method.
func (c AMQPClient) Next() (m amqpwire.Method) {
	c.Conn.SetDeadlines(c.Host.Now().Add(time.Minute), 0)
	for m.ID == 0 {
		f := c.Frame()
		if f.Type == amqpwire.FrameMethod {
			c.Must(m.Decode(f.Payload))
		}
	}
	return m
}

// Frame reads the next frame of any type.
func (c AMQPClient) Frame() amqpwire.Frame {
	f, err := amqpconn.ReadFrame(c.Conn)
	c.Must(err)
	return f
}

// NewAMQPWithAPI returns brokers that serve AMQP and the management API.
func NewAMQPWithAPI(t *testing.T, brokers int, shapes ...func(host.Host, *broker.Config)) *QueueCluster {
	c := NewCluster(t, 0)
	for range brokers {
		m := c.Add()
		m.Configure = func(h host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
			cfg.Listeners.AMQP = []broker.Listener{{Listen: m.Machine.Name() + ":" + AMQPPort}}
			cfg.Listeners.AMQPManagement = []broker.Listener{{Listen: m.Machine.Name() + ":" + ManagementPort}}
			cfg.Listeners.HTTP = nethttp.Framing{}
			for _, shape := range shapes {
				shape(h, cfg)
			}
			return s
		}
		c.Start(m)
		c.AwaitServing(m)
	}
	return QueuesOn(c)
}

func (q *QueueCluster) WithAMQP(script func(AMQPClient)) {
	q.T.Helper()
	q.Do(q.Via, func(c *Client) { script(c.AMQP()) })
	require.False(q.T, q.T.Failed())
}

func (c AMQPClient) Second() AMQPClient { return c.AMQP() }

func (c AMQPClient) Sleep(d time.Duration) { c.Must(c.Host.Sleep(c.Scope, d)) }

func (c AMQPClient) Table(members string) (table amqpwire.Table) {
	c.Must(table.UnmarshalJSON([]byte("{" + members + "}")))
	return table
}

func (c AMQPClient) Declaration(queue, args string) amqpwire.Method {
	return amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: queue, Durable: true, Args: c.Table(args)}
}

func (c AMQPClient) Declare(queue, args string) { c.Call(c.Declaration(queue, args)) }

func (c AMQPClient) Exchange(name, kind, args string) {
	c.Call(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: name, Text: kind, Args: c.Table(args)})
}

func (c AMQPClient) Bind(queue, exchange, args string) {
	c.Call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: queue, Exchange: exchange, Args: c.Table(args)})
}

func (c AMQPClient) Consume(queue, args string) {
	c.Call(amqpwire.Method{ID: amqpwire.BasicConsume, Queue: queue, Args: c.Table(args)})
}

// Flush returns once everything earlier has taken effect, and requires that nothing has arrived meanwhile.
func (c AMQPClient) Flush() { c.Call(amqpwire.Method{ID: amqpwire.ChannelFlow, Active: true}) }

func (c AMQPClient) PublishWith(m amqpwire.Method, p amqpwire.Properties, body string) {
	m.ID = amqpwire.BasicPublish
	c.Write(amqpconn.EncodeContent(m, p, []byte(body)))
}

func (c AMQPClient) Fill(queue string, bodies ...string) {
	for _, body := range bodies {
		c.PublishBody("", queue, body)
	}
	c.Flush()
}

// Content reads the message of the previous method.
func (c AMQPClient) Content() (p amqpwire.Properties, body string) {
	size, encoded, err := amqpwire.DecodeHeader(c.Frame().Payload)
	c.Must(err)
	c.Must(p.Decode(encoded))
	for uint64(len(body)) < size {
		body += string(c.Frame().Payload)
	}
	return p, body
}

// Hold gets a message without acknowledging it, and returns its tag.
func (c AMQPClient) Hold(queue string) uint64 {
	return c.Call(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue}).Tag
}

// Empty removes and returns the messages that a queue has a second from now.
func (c AMQPClient) Empty(queue string) (bodies []string) {
	c.Sleep(time.Second)
	for {
		c.Post(amqpwire.Method{ID: amqpwire.BasicGet, Queue: queue, NoAck: true})
		if m := c.Next(); m.ID != amqpwire.BasicGetOK {
			assert.Equal(c.T, amqpwire.BasicGetEmpty, m.ID, m.Text)
			return bodies
		}
		_, body := c.Content()
		bodies = append(bodies, body)
	}
}

func (c AMQPClient) Yields(queue string, bodies ...string) {
	c.T.Helper()
	assert.Equal(c.T, bodies, c.Empty(queue), queue)
}

// Refuses sends a method on another connection, which it must close with a code, or whose channel.
func (c AMQPClient) Refuses(code amqpwire.Code, m amqpwire.Method) {
	c.T.Helper()
	other := c.Second()
	other.Post(m)
	other.Closes(code)
}

func (c AMQPClient) Closes(code amqpwire.Code) {
	c.T.Helper()
	m := c.Next()
	assert.Equal(c.T, code, m.Code, m.Text)
}

// API makes a request of the management API. Its status, a space and its body must match a pattern.
func (c AMQPClient) API(method, path, members, pattern string) {
	c.T.Helper()
	assert.Regexp(c.T, "^"+pattern, c.StartAPI(method, path, members).Response(), path)
}

func (c AMQPClient) StartAPI(method, path, members string) *HTTPClient {
	body := ""
	if members != "" {
		body = "{" + members + "}"
	}
	w := c.HTTP(ManagementPort)
	w.Write(w.Head(fmt.Sprint(method, " /api/", path), "", len(body)) + body)
	return w
}

// The arguments of a queue whose messages expire into the exchange dlx.
const (
	ExpiresToDLX  = `"x-queue-type":"quorum","x-dead-letter-exchange":"dlx","x-message-ttl":500`
	RejectPublish = `,"x-overflow":"reject-publish"`
	AtLeastOnce   = `,"x-dead-letter-strategy":"at-least-once"`
	ParksForDLX   = ExpiresToDLX + RejectPublish + AtLeastOnce
)

func (c AMQPClient) AwaitConfirm(tag int) {
	for c.Await(amqpwire.BasicAck).Tag < uint64(tag) {
	}
}
