package mqtt

import (
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/internal/host"
)

const (
	// A write takes no further packet once it has writeBytes. A payload above copiedBytesMax also ends a write, and is
	// written straight from the shared message instead of being copied.
	writeBytes     = 32 << 10
	copiedBytesMax = 8 << 10
	// Reading pauses while so many bytes of responses, or so many other packets, wait for the client.
	responseBytesMax = 32 << 10
	outgoingMax      = 4 * flightsMax
	// stepsMax bounds the work of one pass under the connection's mutex, for which the hub may be waiting.
	stepsMax = 1024
	// senderLinger is how long the sending task waits for more work before it ends.
	senderLinger = 250 * time.Millisecond
)

// sender writes packets to the client, in a task that runs while there is something to write. That task collects
// packets under c.mu and writes them without it, so a client that does not read blocks nobody else.
//
// It takes a message from the feed only while the client's window has room, and checks its expiry and its authorization
// at that moment (rule 76). A resumed session's unfinished deliveries are repeated before any new one begins. Packets
// in queue leave in order, each only once the session update that it depends on is durable. c.mu guards the sender.
type sender struct {
	c *conn

	responses []byte     // packets that wait for nothing
	pongs     []byte     // the payload of a WebSocket pong, if non-nil
	queue     []outgoing // packets that keep their order, and may wait for a save

	flights []*flight // in the order in which they were begun
	repeats int       // how many of flights must still be sent again; see flights.go
	window  int       // the most flights that the client allows
	lastID  uint16
	// unverified says that the session was stored without the id of the retained topic. If that was created again, the
	// offset of a repeat has some other message.
	unverified bool

	running, due, stopped bool      // the task exists; it has work to look for; stop has been called
	broken                bool      // a write has failed
	throttledUntil        host.Time // when to check the client's fetch quota again; 0 if it is not throttled
}

// outgoing is a packet in the sender's queue: a SUBACK or UNSUBACK if it has suback, a PUBLISH if it has a delivery,
// and otherwise an acknowledgement.
type outgoing struct {
	suback    []byte        // encoded
	ack       mqttproto.Ack // only the identifier, for a PUBLISH
	delivery  delivery
	duplicate bool
	after     uint64 // the update of the session that must be durable first
}

// write is what one pass has collected.
type write struct {
	packets         []byte
	large           *message // whose payload follows packets; the feed still holds it
	pong            []byte
	deliveries      int
	payload, topics int // bytes of the deliveries
}

func (s *sender) full() bool {
	return !s.broken && (len(s.responses) >= responseBytesMax || len(s.queue) >= outgoingMax)
}

func (s *sender) enqueue(p outgoing) {
	s.queue = append(s.queue, p)
	s.wake()
}

// pong responds to the latest WebSocket ping. It takes c.mu.
func (s *sender) pong(payload []byte) {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	s.pongs = payload
	s.wake()
}

// wake makes the sending task look for work, and starts that task if it is not running. c.mu is held.
func (s *sender) wake() {
	switch {
	case s.stopped || s.due:
	case s.running:
		s.due = true
		s.c.changed.Broadcast()
	default:
		s.running, s.due = true, true
		s.c.s.spawn("broker.mqtt.write", func(*host.Scope) { s.run() })
	}
}

// stop lets the task write what is ready, waits for it to end, and reports whether all writes succeeded. It takes c.mu.
// The connection must have a write deadline.
func (s *sender) stop() (intact bool) {
	c := s.c
	c.mu.Lock()
	s.stopped = true
	c.changed.Broadcast()
	c.mu.Unlock()
	return c.await(c.s.root(), 0, func() bool { return !s.running }) == nil && !s.broken
}

func (s *sender) run() {
	c, buffers := s.c, s.c.s.buffers
	for s.awaitWork() {
		buffer := buffers.Get().(*[]byte)
		w := write{packets: (*buffer)[:0]}
		s.collect(&w)
		err := s.send(&w)
		if c.accepted.Load() {
			c.hub.stats.countSent(&w)
		}
		if cap(w.packets) <= 4*writeBytes {
			*buffer = w.packets
		}
		buffers.Put(buffer)
		if w.deliveries > 0 {
			c.Counters.MessagesOut.Add(int64(w.deliveries))
			c.client.Charge(quota.Fetch, float64(w.topics+w.payload))
		}
		if err != nil || w.large != nil {
			s.finishWrite(&w, err)
		}
	}
}

// awaitWork waits until the task is woken or a throttle ends. It reports false if there is no work for senderLinger, or
// none after stop, and the task must then end.
func (s *sender) awaitWork() bool {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	for !s.due && !s.stopped {
		until := s.throttledUntil
		if until == 0 {
			until = c.s.h.Now().Add(senderLinger)
		}
		if c.changed.Wait(c.Scope, until) != nil {
			s.due = s.due || s.throttledUntil != 0 && c.Scope.Err() == nil
			break
		}
	}
	s.running, s.due = s.due, false
	if !s.running {
		c.changed.Broadcast()
	}
	return s.running
}

func (s *sender) send(w *write) error {
	t, memory := &s.c.transport, &s.c.s.deliveries
	if w.pong != nil {
		if err := t.writeFrame(mqttproto.OpPong, w.pong, nil); err != nil {
			return err
		}
	}
	if w.deliveries > 0 { // charge the buffer, because the subscriber may never read it
		memory.add(cap(w.packets))
		defer memory.add(-cap(w.packets))
	}
	if w.large != nil {
		return t.write(w.packets, w.large.Payload)
	}
	return t.write(w.packets, nil)
}

func (s *sender) finishWrite(w *write, err error) {
	c := s.c
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.large != nil {
		c.feed.release(w.large)
	}
	// After a failure the reading task goes on to the end of what the client has sent, which may be a DISCONNECT.
	s.broken = s.broken || err != nil
	s.due = true
	c.changed.Broadcast()
}

// collect takes what can be written now.
func (s *sender) collect(w *write) {
	c := s.c
	var throttle time.Duration
	accepted := c.accepted.Load() // a pong can precede the login
	filter := deliveryFilter{c: c}
	if accepted {
		filter.permissions, throttle = c.client.Permissions(), c.client.Overdrawn(quota.Fetch)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.full() {
		c.changed.Broadcast()
	}
	s.throttledUntil = 0 // one that has passed would make the task spin
	if s.broken {
		s.responses, s.pongs = nil, nil
		return
	}
	w.packets, w.pong = append(w.packets, s.responses...), s.pongs
	s.responses, s.pongs = s.responses[:0], nil
	if cap(s.responses) > readBufferMin {
		s.responses = nil
	}
	if throttle > 0 {
		s.throttledUntil = c.s.h.Now().Add(min(throttle, quota.LimitsValid))
	}
	for steps := 0; accepted; steps++ {
		if steps == stepsMax || len(w.packets) >= writeBytes || w.large != nil {
			s.due = true
			break
		}
		if len(s.queue) > 0 && s.queue[0].after <= c.saver.durable {
			s.encode(w, pop(&s.queue), &filter)
		} else if !c.serving || c.Moving() || throttle > 0 || len(s.queue) >= flightsMax || !s.beginNext(&filter) {
			break
		}
	}
	c.feed.refill()
}

// beginNext moves one delivery on, and reports whether there may be more to do.
func (s *sender) beginNext(filter *deliveryFilter) bool {
	if s.repeats > 0 {
		return s.beginRepeat(filter)
	}
	d, more := s.c.feed.next(s.accepts)
	switch {
	case d.message == nil:
		return more
	case filter.expired(d.message) || !filter.allows(d):
		readable := s.c.mayRead(filter.permissions, d.message) // if not, a shared message goes to another member
		s.c.feed.release(d.message)
		s.c.feed.endLease(d.lease, readable)
	default:
		s.begin(d)
	}
	return true
}

func (s *sender) encode(w *write, p outgoing, filter *deliveryFilter) {
	c, m := s.c, p.delivery.message
	if p.ack.Type == mqttproto.TypePubcomp && p.after != 0 {
		c.Flow.Acknowledged(1)
	}
	if p.suback != nil {
		w.packets = append(w.packets, p.suback...)
		return
	}
	if m == nil {
		w.packets = c.encoder.AppendAck(w.packets, p.ack)
		return
	}
	packet := p.delivery.packet()
	packet.ID, packet.Duplicate = p.ack.ID, p.duplicate
	if m.Expires {
		packet.Expiry = m.remaining(filter.now())
	}
	w.packets = c.encoder.AppendPublishHead(w.packets, &packet)
	c.feed.waitingSince = 0
	w.deliveries++
	w.topics += len(m.Topic)
	w.payload += len(m.Payload)
	if len(m.Payload) > copiedBytesMax {
		w.large = m
		return
	}
	w.packets = append(w.packets, m.Payload...)
	c.feed.release(m)
}

// releaseAll gives back the messages of a sender that has stopped.
func (s *sender) releaseAll() {
	for _, p := range s.queue {
		if p.delivery.message != nil {
			s.c.feed.release(p.delivery.message)
		}
	}
	for _, f := range s.flights {
		s.endRepeat(f)
		s.c.feed.endLease(f.lease, false)
	}
	s.queue, s.flights = nil, nil
}

func (d delivery) packet() mqttproto.Publish {
	p := mqttproto.Publish{Message: d.message.Message, SubscriptionIDs: d.ids}
	p.QoS, p.Retain = d.qos, d.retain
	return p
}

// deliveryFilter decides which messages a client gets, during one pass of its sender.
type deliveryFilter struct {
	c           *conn
	permissions access.Permissions
	wall        int64 // 0 until it is needed
}

func (f *deliveryFilter) now() int64 {
	if f.wall == 0 {
		f.wall = f.c.s.h.Wall().UnixMilli()
	}
	return f.wall
}

func (f *deliveryFilter) expired(m *message) bool { return m.Expires && m.expired(f.now()) }

// allows authorizes each message, because a filter with a wildcard also matches the topics that are denied.
func (f *deliveryFilter) allows(d delivery) bool {
	if !f.c.mayRead(f.permissions, d.message) {
		return false
	}
	packet := d.packet()
	return f.c.encoder.Fits(&packet)
}
