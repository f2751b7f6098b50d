package resident

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirmq/weir/host"
)

// The ports on which every broker must listen.
const (
	KafkaPort    = "9092"
	MQTTPort     = "1883"
	AMQPPort     = "5672"
	SQSPort      = "9324"
	RocketMQPort = "8081"
)

// WorkServed counts the applications that a run kept serving under cuts that never healed.
const WorkServed = "applications served under lasting cuts"

const (
	// Pace is the time between two messages of a producer.
	Pace = time.Second
	// requestTimeout is Java's request.timeout.ms, the shortest default among the real clients.
	requestTimeout = 30 * time.Second
	retryBackoff   = 100 * time.Millisecond
	// bodyPrefix begins each message. The time of sending follows.
	bodyPrefix = "sent at "
)

// Protocol is what an App speaks.
type Protocol struct {
	Name string
	port string
	// Each runs until its connection has ended.
	produce, consume func(*client) error
}

// These need no feature level. The messages of Offsets are the commits of a Kafka group.
var (
	Kafka   = Protocol{"kafka", KafkaPort, produceKafka, consumeKafka}
	Offsets = Protocol{"offsets", KafkaPort, commitOffsets, fetchOffsets}
)

// Protocols lists all of them.
var Protocols = []Protocol{
	Kafka, Offsets,
	{"mqtt", MQTTPort, produceMQTT, consumeMQTT},
	{"amqp", AMQPPort, produceAMQP, consumeAMQP},
	{"sqs", SQSPort, produceSQS, consumeSQS},
	{"rocketmq", RocketMQPort, produceRocketMQ, consumeRocketMQ},
}

// World is what Apps need of the simulation.
type World interface {
	// Now dates the messages. A machine's own clock has an origin of its own, so no oracle could use it.
	Now() host.Time
	// Note adds a line to the story of the run.
	Note(app, text string)
	// Label is sim.Label.
	Label(conn host.Conn, name string)
	// Skipped reports an acknowledged Kafka record that the consumer has read past.
	Skipped(app string, sentAt host.Time)
}

// App is a producer and a consumer.
type App struct {
	Protocol Protocol
	// Name is that of its topic or queue. MQTT stores its messages in the topic "mqtt" instead.
	Name string
	// ServedAt is when the consumer last received a message that was newer than all before it; 0 if it never did.
	ServedAt host.Time
	// NewestSentAt is when that message was sent.
	NewestSentAt host.Time

	w                  World
	producer, consumer client
	owed               []host.Time // when the acknowledged Kafka records that are yet to arrive were sent
}

// Start starts an App. Each client tries the brokers in turn.
func Start(
	w World, h host.Host, sc *host.Scope, p Protocol, name string, brokers []string, producerAt, consumerAt Place,
) *App {
	a := &App{Protocol: p, Name: name, w: w}
	a.producer = client{app: a, role: "producer", h: h, brokers: brokers, next: producerAt.Broker, zone: producerAt.Zone}
	a.consumer = client{app: a, role: "consumer", h: h, brokers: brokers, next: consumerAt.Broker, zone: consumerAt.Zone}
	h.Go(sc, "resident.producer", func(sc *host.Scope) { a.producer.run(sc, p.produce) })
	h.Go(sc, "resident.consumer", func(sc *host.Scope) { a.consumer.run(sc, p.consume) })
	return a
}

// MayNeed reports whether the App's messages or its state can be in a topic.
func (a *App) MayNeed(topic string) bool {
	internal := strings.HasPrefix(topic, "__") && a.Protocol.Name != Kafka.Name
	return topic == a.Name || internal || a.Protocol.port == MQTTPort && strings.HasPrefix(topic, "mqtt")
}

// String says where the clients are connected, and what last went wrong for them.
func (a *App) String() string {
	return fmt.Sprintf("%s (producer at %s, last error: %v; consumer at %s, last error: %v)",
		a.Name, a.producer.addr, a.producer.lastErr, a.consumer.addr, a.consumer.lastErr)
}

// client is one end of an App, with at most one connection.
type client struct {
	app     *App
	role    string
	zone    string
	h       host.Host
	sc      *host.Scope
	brokers []string
	next    int // of brokers, counting round

	addr    string
	conn    host.Conn
	unread  []byte
	lastErr error

	offset int64 // a Kafka consumer's position
}

func (c *client) run(sc *host.Scope, session func(*client) error) {
	c.sc = sc
	for {
		err := c.dial(c.brokers[c.next%len(c.brokers)] + ":" + c.app.Protocol.port)
		if err == nil {
			err = session(c)
		}
		c.failed(err)
		c.hangUp()
		c.next++
		if c.h.Sleep(sc, retryBackoff) != nil {
			return
		}
	}
}

func (c *client) failed(err error) {
	c.lastErr = err
	c.app.w.Note(c.app.Name, fmt.Sprintf("its %s fails at %s: %v", c.role, c.addr, err))
}

// dial connects to addr, unless the client is connected there.
func (c *client) dial(addr string) (err error) {
	if c.conn != nil && c.addr == addr {
		return nil
	}
	c.hangUp()
	sc, cancel := c.sc.Child(c.h.Now().Add(requestTimeout))
	defer cancel()
	c.addr = addr
	c.conn, err = c.h.Network().Dial(sc, addr)
	if err == nil && c.zone != "" {
		c.app.w.Label(c.conn, zoneLabel+c.zone)
	}
	return err
}

func (c *client) hangUp() {
	if c.conn != nil {
		_ = c.conn.Close() // the broker may have reset it
	}
	c.conn, c.unread = nil, nil
}

// startRequest gives the next writes and reads the time of a request.
func (c *client) startRequest() host.Time {
	until := c.h.Now().Add(requestTimeout)
	c.conn.SetDeadlines(until, until)
	return until
}

func (c *client) write(p []byte) error {
	c.startRequest()
	_, err := c.conn.Write(p)
	return err
}

// readFrame returns the next frame. size returns the length of the frame that its argument begins, or 0 if it cannot
// tell yet. After host.ErrTimeout the call may be repeated.
func (c *client) readFrame(until host.Time, size func([]byte) int) ([]byte, error) {
	c.conn.SetDeadlines(until, until)
	for {
		if n := size(c.unread); n > 0 && n <= len(c.unread) {
			frame := c.unread[:n]
			c.unread = c.unread[n:]
			return frame, nil
		}
		c.unread = slices.Grow(c.unread, 1<<10)
		n, err := c.conn.Read(c.unread[len(c.unread):cap(c.unread)])
		c.unread = c.unread[:len(c.unread)+n]
		if n == 0 && err != nil {
			return nil, err
		}
	}
}

// stream writes what tick returns once per Pace, and meanwhile calls read, until the connection ends.
func (c *client) stream(tick func() []byte, read func(until host.Time) error) error {
	for {
		err := c.write(tick())
		if err != nil {
			return err
		}
		for until := c.h.Now().Add(Pace); err == nil; {
			err = read(until)
		}
		if !errors.Is(err, host.ErrTimeout) || c.sc.Err() != nil {
			return err
		}
	}
}

// repeat makes a request after each pause, until the connection ends. A refusal is only noted.
func (c *client) repeat(pause time.Duration, request func() error) error {
	for {
		wait := pause
		if err := request(); errors.Is(err, errRefused) {
			c.failed(err)
			wait = retryBackoff
		} else if err != nil {
			return err
		}
		if err := c.h.Sleep(c.sc, wait); err != nil {
			return err
		}
	}
}

// errRefused wraps an error response, after which the connection is still good.
var errRefused = errors.New("refused")

func (c *client) body() string { return bodyPrefix + strconv.FormatInt(int64(c.app.w.Now()), 10) }

func (c *client) received(body string) {
	sentAt, err := strconv.ParseInt(strings.TrimPrefix(body, bodyPrefix), 10, 64)
	if a := c.app; err == nil && host.Time(sentAt) > a.NewestSentAt {
		a.ServedAt, a.NewestSentAt = a.w.Now(), host.Time(sentAt)
		for ; len(a.owed) > 0 && a.owed[0] <= a.NewestSentAt; a.owed = a.owed[1:] {
			if a.owed[0] < a.NewestSentAt {
				a.w.Skipped(a.Name, a.owed[0])
			}
		}
		a.w.Note(a.Name, fmt.Sprintf("gets a message from %s after %v", c.addr, a.ServedAt.Sub(a.NewestSentAt)))
	}
}
