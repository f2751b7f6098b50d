package apppage

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// keptBytes bounds the traffic that a Tap keeps. It drops the oldest, because a test fails at its end.
	keptBytes = 8 << 20
	// exchangeBytes is what an exchange counts for besides its frames.
	exchangeBytes = 256
	// largestFrame is Kafka's default limit for a request. The first bytes of TLS, HTTP, AMQP and MQTT read as more.
	largestFrame = 100 << 20
	// headerBytes are the size, the key, the version and the correlation id of a request.
	headerBytes = 12
	// unansweredLimit bounds the requests of a connection that wait for a response. One with acks=0 never gets any.
	unansweredLimit = 1024
)

// Watcher is told of the bytes of a connection, and must not keep them.
type Watcher interface {
	Request(data []byte)
	Response(data []byte)
}

// Tap keeps the latest traffic between an application and the brokers.
type Tap struct {
	// OnAssignment, unless nil, is told in words when a client gets or loses partitions as a member of a consumer group.
	// It must not call the Tap.
	OnAssignment func(client, text string)

	now func() time.Duration

	mu         sync.Mutex
	exchanges  []*exchange
	size       int
	hasDropped bool
	topics     topicNames // from the responses that were dropped, or that OnAssignment needed
	owners     groupOwners
}

// exchange is a Kafka request with its response, or one piece of data in another protocol.
type exchange struct {
	conn              *Conn
	sent, answered    time.Duration
	request, response []byte // with their sizes; nil in another protocol
	isDropped         bool

	opaqueBytes int
	isToClient  bool
}

// NewTap returns a Tap that dates the traffic by a clock.
func NewTap(now func() time.Duration) *Tap {
	return &Tap{now: now, topics: topicNames{}, owners: groupOwners{}}
}

// Conn is one connection of a Tap.
type Conn struct {
	tap          *Tap
	client, node string
	next         Watcher

	isOpaque            bool
	requests, responses []byte // the beginnings of frames
	unanswered          []*exchange
}

// Watch returns a Watcher that keeps a connection's bytes, and passes them on to next. Unless mayBeKafka is false, the
// bytes themselves decide whether they are Kafka's protocol.
func (t *Tap) Watch(client, node string, mayBeKafka bool, next Watcher) *Conn {
	return &Conn{tap: t, client: client, node: node, next: next, isOpaque: !mayBeKafka}
}

// Request implements Watcher.
func (c *Conn) Request(data []byte) {
	c.keep(&c.requests, data, false, func(frame []byte) {
		if len(frame) < headerBytes {
			return
		}
		x := &exchange{conn: c, sent: c.tap.now(), request: frame}
		c.unanswered = append(c.unanswered[max(0, len(c.unanswered)-unansweredLimit):], x)
		c.tap.add(x)
	})
	c.next.Request(data)
}

// Response implements Watcher.
func (c *Conn) Response(data []byte) {
	c.keep(&c.responses, data, true, func(frame []byte) {
		i := slices.IndexFunc(c.unanswered, func(x *exchange) bool {
			return !x.isDropped && len(frame) >= 8 && string(x.request[8:headerBytes]) == string(frame[4:8])
		})
		if i < 0 {
			return
		}
		x := c.unanswered[i]
		c.unanswered = c.unanswered[i+1:]
		x.answered = c.tap.now()
		x.response = frame
		c.tap.followGroups(x)
		c.tap.grow(len(frame))
	})
	c.next.Response(data)
}

// keep appends data to the bytes of one direction, and calls complete with each frame that this completes.
func (c *Conn) keep(pending *[]byte, data []byte, isToClient bool, complete func(frame []byte)) {
	c.tap.mu.Lock()
	defer c.tap.mu.Unlock()
	if !c.isOpaque {
		*pending = append(*pending, data...)
	}
	for !c.isOpaque && len(*pending) >= 4 {
		size := binary.BigEndian.Uint32(*pending)
		c.isOpaque = size > largestFrame
		end := 4 + int(size)
		if c.isOpaque || len(*pending) < end {
			break
		}
		complete((*pending)[:end:end])
		*pending = (*pending)[end:]
	}
	if c.isOpaque {
		*pending = nil
		c.tap.add(&exchange{conn: c, sent: c.tap.now(), opaqueBytes: len(data), isToClient: isToClient})
	}
}

func (t *Tap) add(x *exchange) {
	t.exchanges = append(t.exchanges, x)
	t.grow(exchangeBytes + len(x.request))
}

func (t *Tap) grow(bytes int) {
	t.size += bytes
	for t.size > keptBytes && len(t.exchanges) > 1 {
		oldest := t.exchanges[0]
		t.exchanges[0] = nil
		t.exchanges = t.exchanges[1:]
		t.size -= exchangeBytes + len(oldest.request) + len(oldest.response)
		t.hasDropped = true
		// Later requests name their topics by id, and a client may not ask for the names again for minutes.
		if oldest.key() == kmsg.Metadata {
			_, response := oldest.decode()
			t.topics.learn(response)
		}
		*oldest = exchange{isDropped: true}
	}
}
