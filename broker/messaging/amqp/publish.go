package amqp

import (
	"cmp"
	"errors"

	"github.com/weirmq/weir/broker/internal/forward"
	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	protocol "github.com/weirmq/weir/internal/window" // window is a type here
)

const (
	// copyBytes is the memory that a message takes on its way to one queue, besides its content.
	copyBytes = 512
	// From largeCopiesBytes on, a message is charged twice its size, for its copies in record batches.
	largeCopiesBytes = 8 << 20
)

// arriving is a message whose frames are being read.
type arriving struct {
	exchange, key string
	mandatory     bool
	content       []byte // its encoded properties and then its body, as far as they have arrived
	hasHeader     bool
	size          int // of the whole content
	bodyAt        int // where the body begins in content

	// Set by channel.route.
	message bus.Message
	route   bus.Route
}

// messageBytes is the memory of a.message, which shares only its body and header values with a.content.
func (a *arriving) messageBytes() int { return a.bodyAt + headerBytes*len(a.message.Headers) }

func (ch *channel) beginPublish(m *wire.Method) error {
	if m.Immediate {
		return unsupported("immediate=true")
	}
	if !ch.wantsConfirms {
		ch.c.Pin()
	}
	ch.arriving = &arriving{exchange: m.Exchange, key: m.Key, mandatory: m.Mandatory}
	return nil
}

func (ch *channel) dropArriving() {
	if ch.arriving != nil {
		_ = ch.c.reserveContent(ch.arriving, -cap(ch.arriving.content)) // giving back cannot fail
		ch.arriving = nil
	}
}

// serveContent collects a message's frames, and publishes it when it is whole. It takes request memory only then: the
// frames of several channels may alternate, so waiting for that memory earlier could deadlock.
func (ch *channel) serveContent(f wire.Frame) error {
	a := ch.arriving
	payload := f.Payload
	switch {
	case (f.Type == wire.FrameHeader) == a.hasHeader:
		return wire.Errorf(wire.UnexpectedFrame, "expected one content header, and then the body")
	case f.Type == wire.FrameHeader:
		size, properties, err := wire.DecodeHeader(f.Payload)
		if err != nil {
			return err
		}
		if size > queuedef.AMQPBodyMax {
			return precondition("message size %d is larger than configured max size %d", size, queuedef.AMQPBodyMax)
		}
		if err := ch.c.awaitPublishQuota(); err != nil { // before the body takes memory
			return err
		}
		a.bodyAt = len(properties)
		a.size = a.bodyAt + int(size)
		a.hasHeader = true
		payload = properties
	case len(f.Payload) > a.size-len(a.content):
		return wire.Errorf(wire.FrameError, "the body is longer than its content header says")
	}
	if err := ch.c.extend(a, payload); err != nil || len(a.content) < a.size {
		return err
	}
	if ch.transactional {
		return ch.postpone(a)
	}
	defer ch.dropArriving()
	return ch.publish(a)
}

// sync brings this broker's exchanges and bindings up to date with the controllers. Call it between the arrival of a
// message and its routing, so that the message finds every binding that was confirmed before it was sent (rule 82). One
// call covers all messages that have already been read from the socket.
func (c *conn) sync() error {
	if !c.in.synced {
		c.in.synced = true
		c.in.syncErr = c.persist(func() error { return c.bus.Routes().Sync(c.Scope) })
		c.in.syncErr = cmp.Or(c.in.syncErr, c.refreshHost())
	}
	return c.in.syncErr
}

// persist repeats a step while it fails with bus.ErrUnavailable, which has no effect, for as long as a message would
// wait for its leader. The broker retries because a publisher without confirms cannot know what to send again.
func (c *conn) persist(step func() error) error {
	until := c.s.h.Now().Add(forward.Timeout)
	for delays := retryDelays(); ; {
		err := step()
		if !errors.Is(err, bus.ErrUnavailable) || c.s.h.Now() >= until || c.s.draining() ||
			delays.Wait(c.Scope, c.s.h) != nil {
			return err
		}
	}
}

// unlessPredefined drops the error for a predefined exchange that has had no binding yet.
func unlessPredefined(exchange string, err error) error {
	if errors.Is(err, bus.ErrNotFound) && bus.PredefinedType(exchange) != "" {
		return nil
	}
	return err
}

func (ch *channel) currentReplyQueue() string {
	ch.c.mu.Lock()
	defer ch.c.mu.Unlock()
	return ch.replyQueue
}

// route checks a message that has arrived, and finds its queues.
func (ch *channel) route(a *arriving) (err error) {
	c := ch.c
	if a.message, err = messageOf(a, c.user, ch.currentReplyQueue); err != nil {
		return err
	}
	if err := c.sync(); err != nil {
		return err
	}
	err = c.persist(func() (err error) {
		a.route, err = c.bus.Routes().Route(a.exchange, &a.message)
		return err
	})
	return unlessPredefined(a.exchange, err)
}

// publication is a published message from its admission until every copy of it has an outcome. It holds request memory
// for that time. Its outcome is reported in exactly one way: by the commit of its transaction, by a confirm, or, if
// there is neither, by ending the connection when it has failed for any reason but a full queue.
type publication struct {
	ch        *channel
	charge    int64  // of request memory
	bytes     int    // its part of conn.storingBytes
	number    uint64 // its number in the channel's confirms; 0 without confirms
	committed bool   // it is part of a transaction
}

// publish routes a message and begins to store it. In confirm mode, if routing is unavailable or meets a limit, the
// message gets a basic.nack and the channel stays open.
func (ch *channel) publish(a *arriving) error {
	err := ch.route(a)
	if err == nil {
		return ch.store(a)
	}
	var confirming bool
	ch.c.locked(func() { confirming = ch.confirming })
	unstorable := errors.Is(err, bus.ErrUnavailable) || errors.Is(err, bus.ErrLimit)
	if !confirming || !unstorable {
		return err
	}
	p, admitErr := ch.admit(copyBytes)
	if admitErr == nil {
		p.done(err)
	}
	return admitErr
}

// store begins to store a routed message, with one copy for each queue. If the copies are too large to go at once, the
// first ones fill conn.storingBytesMax. Reading then pauses, so the next message cannot overtake the rest.
func (ch *channel) store(a *arriving) error {
	c, routes := ch.c, ch.c.bus.Routes()
	size := copyBytes + len(a.content) + a.messageBytes()
	atOnce := max(1, min(a.route.Queues(), (c.storingBytesMax+size-1)/size))
	p, err := ch.admit(atOnce * size)
	if err != nil {
		return err
	}
	c.s.traffic.countPublish(c.client.Namespace, c.vhost.Name, a)
	protocol.Enter(c.s.h, protocol.AMQPRouted)
	if a.mandatory && !a.route.ReachesQueue() { // as in RabbitMQ's plugin, that includes a delayed message
		ch.sendReturn(a)
	}
	c.locked(func() { c.unstored.add(a.route.Targets().Queues()) })
	pace := bus.Pace{AtOnce: atOnce, More: c.publishFollows()}
	routes.Publish(a.route, &a.message, pace, bus.Outcomes{Copy: c.copyEnded, Message: p.done})
	if a.route.Queues() == 0 {
		p.done(nil)
	}
	return nil
}

// publishFollows reports whether the connection goes straight on to another message.
func (c *conn) publishFollows() bool {
	if !c.in.hasNext(wire.BasicPublish) {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hasRoom()
}

func (ch *channel) sendReturn(a *arriving) {
	var properties wire.Properties
	_ = properties.Decode(a.content[:a.bodyAt]) // messageOf has checked them
	properties[wire.Headers] = wire.Table(properties[wire.Headers]).Without(queuedef.HeaderBCC)
	ch.c.locked(func() {
		ch.c.out.sendContent(ch.id, &wire.Method{
			ID: wire.BasicReturn, Code: wire.NoRoute, Text: wire.NoRoute.Name(), Exchange: a.exchange, Key: a.key,
		}, &properties, a.message.Body)
	})
}

// admit waits for request memory for a message, counts it as being stored, and in confirm mode gives it its number.
func (ch *channel) admit(bytes int) (*publication, error) {
	c, memory := ch.c, ch.c.requests
	if !ch.hasPublished { // the message may keep its channel in memory after that has closed
		ch.hasPublished = true
		bytes += channelBytes
	}
	p := &publication{ch: ch, bytes: bytes, charge: memory.Charge(int64(bytes)), committed: ch.transactional}
	if bytes >= largeCopiesBytes { // at this size the copies in record batches matter too
		p.charge = memory.Charge(2 * int64(bytes))
	}
	if err := memory.Acquire(c.Scope, p.charge); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.storingBytes += bytes
	ch.storing++
	if ch.confirming {
		p.number = ch.confirms.add()
		c.Flow.Published()
	}
	return p, nil
}

func (p *publication) done(err error) {
	p.ch.c.mu.Lock()
	defer p.ch.c.mu.Unlock()
	p.complete(err)
}

// complete records the outcome. c.mu is held.
func (p *publication) complete(err error) {
	ch, c := p.ch, p.ch.c
	p.end()
	if p.number != 0 {
		c.Flow.Acknowledged(1)
	}
	result := stored
	full := errors.Is(err, queuedef.ErrFull)
	switch {
	case err == nil:
		c.Counters.MessagesIn.Add(1)
	case full:
		result = failed
	default:
		result = failed
		c.Counters.Errors.Add(1)
		c.s.warn("failed to store an AMQP message", "client", c.Peer().Addr, "error", err)
	}
	if p.committed {
		ch.commitErr = cmp.Or(ch.commitErr, err)
		return
	}
	if p.number == 0 || !ch.confirming {
		if err != nil && !full {
			c.loseMessage(err)
		}
		return
	}
	if err != nil && !full && p.number > ch.failedNumber {
		ch.failedNumber = p.number
		ch.failure = err
	}
	ch.confirms.complete(p.number, result)
	if !ch.listed {
		ch.listed = true
		c.out.confirming = append(c.out.confirming, ch)
		c.out.wake.Signal()
	}
}

// loseMessage ends the connection for a message whose failure no confirm can report. c.mu is held.
func (c *conn) loseMessage(err error) {
	c.lost = wire.Errorf(wire.InternalError, "a message may not have been stored: %v", err)
	c.endLocked(c.lost)
}

// endConfirms sends the channel's last confirms, because the client may reuse the channel's number. If a message that
// is still unconfirmed fails afterwards, that ends the connection. c.mu is held.
func (ch *channel) endConfirms() {
	ch.reportOutcomes()
	if ch.failedNumber > ch.confirms.reported { // its basic.nack was waiting for an earlier message
		ch.c.loseMessage(ch.failure)
	}
	ch.confirming = false
	ch.confirms = confirms{}
	ch.failedNumber = 0
}

// end gives the message's memory back. c.mu is held.
func (p *publication) end() {
	ch, c := p.ch, p.ch.c
	c.requests.Release(p.charge)
	wasFull := c.storingBytes >= c.storingBytesMax
	c.storingBytes -= p.bytes
	ch.storing--
	if wasFull || ch.storing == 0 {
		c.changed.Broadcast()
	}
}

// reportOutcomes queues the confirms whose turn has come. c.mu is held.
func (ch *channel) reportOutcomes() {
	for last, count, result := ch.confirms.next(); count > 0; last, count, result = ch.confirms.next() {
		m := wire.Method{ID: wire.BasicAck, Tag: last, Multiple: count > 1}
		if result == failed {
			m.ID = wire.BasicNack
		}
		ch.c.out.send(ch.id, &m)
	}
}
