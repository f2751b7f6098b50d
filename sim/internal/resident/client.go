package resident

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

const (
	// requestTimeout is Java's request.timeout.ms, the shortest default among the real clients.
	requestTimeout = 30 * time.Second
	// dialAttempts of a second each stand for the SYNs that a kernel repeats, which the simulated network does not.
	dialAttempts = 5
	// The wait before a retry grows to that of real clients. It starts lower, or it would hide short outages.
	firstBackoff = 5 * time.Millisecond
	lastBackoff  = 100 * time.Millisecond
)

// What a broker can tell a client instead of serving it. Any other error has ended the connection.
var (
	// ErrRefused is an error response, after which the connection is still good.
	ErrRefused = errors.New("refused")
	// ErrRedirected tells a Kafka client that its leader or coordinator has changed.
	ErrRedirected = errors.New("redirected")
	// ErrEvicted means that the client has lost its session, its membership or its producer epoch.
	ErrEvicted = errors.New("evicted")
)

// Role is one end of an application.
type Role string

// The roles.
const (
	Producer Role = "producer"
	Consumer Role = "consumer"
)

// Flow decides when an application sends, and is told what becomes of each message.
type Flow interface {
	// Next waits until the producer is to send, and returns the message's id. The producer tries until it is confirmed.
	Next(sc *host.Scope) (id int64, err error)
	Confirmed(id int64)
	// Unsure is called for each attempt that has sent the message and failed in a way that may have stored it.
	Unsure(id int64)
	// Received is called for each delivery, and Acknowledged once the consumer has done what its protocol asks for then.
	Received(id int64, addr string)
	Acknowledged(id int64)
	// Troubled is called for each attempt that fails.
	Troubled(role Role, addr string, err error)
}

// Place says where a client is.
type Place struct {
	Broker int    // the index of the one that it tries first
	Zone   string // for Kafka's client id; may be empty
}

// Config describes the two clients of an application.
type Config struct {
	Protocol Protocol
	// Name is that of its topic or queue, and of its group. MQTT stores its messages in the topic "mqtt" instead.
	Name    string
	Brokers []string // machines, which each client tries in turn

	ProducerAt, ConsumerAt Place

	Poll  time.Duration // how long a broker may hold a consumer's request, in whole seconds
	Work  time.Duration // how long the consumer has a message before it acknowledges it
	Lease time.Duration // how long SQS and RocketMQ hide a received message, in whole seconds

	Label func(conn host.Conn, name string) // sim.Label
}

// Run starts the clients of an application.
func Run(h host.Host, sc *host.Scope, cfg Config, flow Flow) {
	start := func(role Role, at Place, session func(*client) error) {
		h.Go(sc, "resident."+string(role), func(sc *host.Scope) {
			c := &client{Config: cfg, flow: flow, role: role, zone: at.Zone, h: h, sc: sc, next: at.Broker}
			c.run(session)
		})
	}
	start(Producer, cfg.ProducerAt, cfg.Protocol.produce)
	start(Consumer, cfg.ConsumerAt, cfg.Protocol.consume)
}

// client is one end of an application, with at most one connection.
type client struct {
	Config
	flow Flow
	role Role
	zone string
	h    host.Host
	sc   *host.Scope

	next    int // of the brokers, counting round
	addr    string
	conn    *clientconn.Conn
	backoff time.Duration
	usedAt  host.Time // of a gRPC connection

	// What outlasts a connection.
	sending int64  // the message that is not confirmed yet, or 0
	holding int64  // the message that is received and not acknowledged yet, or 0
	receipt string // what the next request about either of them must show
	offset  int64  // a consumer's position
	started bool   // its queue or its session was created
	mqtt    mqttconn.Receiver
}

// run begins a session on the next broker whenever one has ended.
func (c *client) run(session func(*client) error) {
	for {
		err := c.connect()
		if err == nil {
			err = session(c)
		}
		c.leave()
		if c.retryAfter(err) != nil {
			return
		}
	}
}

// retryAfter reports a failed attempt, and waits until the next is due.
func (c *client) retryAfter(failure error) error {
	if err := c.sc.Err(); err != nil {
		return err
	}
	c.flow.Troubled(c.role, c.addr, failure)
	return c.backOff()
}

func (c *client) backOff() error {
	c.backoff = min(max(c.backoff*5/4, firstBackoff), lastBackoff)
	return c.h.Sleep(c.sc, c.backoff)
}

// connect dials the broker whose turn it is, unless the client has a connection.
func (c *client) connect() error {
	if c.conn != nil {
		return nil
	}
	return c.dial(c.Brokers[c.next%len(c.Brokers)] + ":" + c.Protocol.port)
}

// dial connects to addr, unless the client is connected there.
func (c *client) dial(addr string) (err error) {
	if c.conn != nil && c.addr == addr {
		return nil
	}
	c.hangUp()
	c.addr = addr
	err = host.ErrTimeout
	for i := 0; i < dialAttempts && errors.Is(err, host.ErrTimeout); i++ {
		c.conn, err = clientconn.Dial(c.h, c.sc, addr, time.Second, c.deadline)
	}
	if err == nil && c.zone != "" {
		c.Label(c.conn.Conn, zoneLabel+c.zone)
	}
	return err
}

// leave gives up a broker that has failed the client.
func (c *client) leave() {
	c.hangUp()
	c.next++
}

func (c *client) hangUp() {
	c.conn.HangUp()
	c.conn = nil
}

func (c *client) deadline() host.Time { return c.h.Now().Add(requestTimeout) }

// noDeadline is that of the protocols whose clients wait for as long as their connection lasts.
func noDeadline() host.Time { return 0 }

// insist makes a request until it is no longer refused. Any other error ends the session.
func (c *client) insist(request func() error) error {
	for {
		err := request()
		if err == nil {
			c.backoff = 0
		}
		if !errors.Is(err, ErrRefused) {
			return err
		}
		if err := c.retryAfter(err); err != nil {
			return err
		}
	}
}

// produce sends the flow's messages, beginning with the one that an earlier connection left unconfirmed.
func (c *client) produce(send func(body string) error) (err error) {
	attempt := func() error {
		err := send(c.Protocol.bodyPrefix() + strconv.FormatInt(c.sending, 10))
		if err != nil {
			c.flow.Unsure(c.sending)
		}
		return err
	}
	for {
		if c.sending == 0 {
			c.sending, err = c.flow.Next(c.sc)
		}
		if err == nil {
			err = c.insist(attempt)
		}
		if err != nil {
			return err
		}
		c.flow.Confirmed(c.sending)
		c.sending = 0
		c.receipt = ""
	}
}

// receive takes a delivery and works on it. It watches the connection meanwhile, as the reader of a real client does,
// so it fails if the broker has gone by the time of the acknowledgement.
func (c *client) receive(body string) (err error) {
	c.holding, err = strconv.ParseInt(strings.TrimPrefix(body, c.Protocol.bodyPrefix()), 10, 64)
	if err != nil {
		return fmt.Errorf("got the message %q, which nobody has sent", body)
	}
	c.backoff = 0
	c.flow.Received(c.holding, c.addr)
	if c.Work == 0 {
		return nil
	}
	if c.conn == nil { // it was lost over an earlier message of the same response
		return c.h.Sleep(c.sc, c.Work)
	}
	return c.conn.Watch(c.h.Now().Add(c.Work))
}

// acknowledge tells the flow that the consumer is done with its message, unless the attempt has failed.
func (c *client) acknowledge(attempt error) error {
	if attempt == nil && c.holding != 0 {
		c.flow.Acknowledged(c.holding)
		c.holding = 0
	}
	return attempt
}
