package mqtt

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/internal/mqtt/mqttsession"
	"github.com/weirmq/weir/host"
)

const (
	// queueBytesMax bounds the messages that wait in memory for one subscriber. The rest wait in the log.
	queueBytesMax = 2 << 20
	// shedAfter is for how long a subscriber may take nothing before its queue is dropped, to be read again later.
	shedAfter = 3 * time.Second
)

// feed is the messages that a connection's subscriptions have yet to be sent. c.mu guards it. Only the reading task
// changes the subscriptions, and it holds hub.mu too.
//
// In each partition the feed is live, and gets records from the hub's tail, or behind, and reads them itself. Either
// way it looks at each offset once, in order.
type feed struct {
	c             *conn
	subscriptions map[string]*subscription
	filterBytes   int             // of subscriptions
	matches       []*subscription // for hub.dispatch, under hub.mu

	cursors []cursor // by partition; nil unless the hub counts the feed
	queue   []delivery
	bytes   int                // of the messages in queue and in the sender
	leases  int                // shared messages that are not completed
	scans   []mqttsession.Scan // go before queue, which has the newer values
	paused  bool               // a SUBSCRIBE is in progress
	reading bool               // a backlog task runs
	turn    int                // the partition whose backlog was read last

	// tree has the subscriptions for the backlog task. It is nil when they have changed, and while the feed is live.
	tree    *mqttproto.Tree[*subscription]
	changes int // of the subscriptions

	waitingSince host.Time // the first tick at which the feed held messages and had sent none since; or 0
	stalled      bool      // its queue was dropped, and the client has taken nothing since
}

// cursor is the position of a feed in one partition.
type cursor struct {
	// next is the first offset that the feed has not looked at. While it is live, the tail may be further.
	next   int64
	behind bool
	// resumedAt was the end of the log when the session resumed. QoS 0 messages below it are not delivered,
	// unless they are retained: the client would be left with an older value.
	resumedAt int64
}

// delivery is a message for one subscriber.
type delivery struct {
	message *message
	qos     byte
	retain  bool
	ids     []uint32 // subscription identifiers
	lease   *lease   // of a shared message, which its queue group keeps track of instead of the session
}

// covers reports whether a subscription whose filter matches gets a message.
func (sub *subscription) covers(m *message) bool {
	if mqttproto.Options(sub.Options).NoLocal() && m.publisher == sub.feed.c.clientID {
		return false
	}
	return m.partition < 0 || int(m.partition) >= len(sub.From) || m.offset >= sub.From[m.partition]
}

// newDelivery returns the one delivery for all subscriptions that match a message, if any covers it.
func newDelivery(m *message, matches ...*subscription) (d delivery, covered bool) {
	for _, sub := range matches {
		if !sub.covers(m) {
			continue
		}
		options := mqttproto.Options(sub.Options)
		d.message, d.qos = m, max(d.qos, min(m.QoS, options.QoS()))
		d.retain = d.retain || m.Retain && options.RetainAsPublished()
		if sub.ID != 0 {
			d.ids = append(d.ids, sub.ID)
		}
	}
	return d, d.message != nil
}

// offerLive takes a message from the tail, or falls behind at it. hub.mu is held.
func (f *feed) offerLive(m *message) {
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	at := &f.cursors[m.partition]
	if !at.behind && m.offset >= at.next {
		at.behind = !f.offer(m, f.matches)
		f.c.out.wake()
	}
	clear(f.matches)
	f.matches = f.matches[:0]
}

// offer moves the cursor past a message. If there is no room for it, the cursor stops at it.
func (f *feed) offer(m *message, matches []*subscription) bool {
	at := &f.cursors[m.partition]
	at.next = m.offset
	if d, covered := newDelivery(m, matches...); covered && (d.qos > 0 || m.Retain || m.offset >= at.resumedAt) {
		if !f.hasRoom(m) {
			return false
		}
		f.hold(m)
		f.queue = append(f.queue, d)
	}
	at.next++
	return true
}

func (f *feed) hasRoom(m *message) bool {
	return (f.bytes == 0 || f.bytes+m.size <= queueBytesMax) && f.c.s.deliveries.admits(m, f.bytes == 0)
}

func (f *feed) hold(m *message) {
	f.bytes += m.size
	f.c.s.deliveries.hold(m)
}

func (f *feed) release(m *message) {
	f.bytes -= m.size
	f.c.s.deliveries.release(m)
}

// position returns the first offset of a partition that the feed has not looked at.
func (f *feed) position(partition int) int64 {
	at := f.cursors[partition]
	if at.behind {
		return at.next
	}
	return max(at.next, f.c.hub.tails[partition].next.Load())
}

// next removes the next delivery, whose message the feed still holds, if take accepts its QoS. more says that a scan
// has advanced without finding one.
func (f *feed) next(take func(qos byte) bool) (d delivery, more bool) {
	switch {
	case f.paused:
	case len(f.scans) > 0:
		return f.nextRetained(take)
	case len(f.queue) > 0 && take(f.queue[0].qos):
		return pop(&f.queue), false
	case take(1):
		f.stalled = false
	}
	return delivery{}, false
}

func (f *feed) nextRetained(take func(qos byte) bool) (d delivery, more bool) {
	scan := &f.scans[0]
	m, after := f.c.hub.retained.step(scan)
	if m != nil {
		d, _ = newDelivery(m, f.subscriptions[scan.Filter])
		d.retain = true
	}
	if d.message != nil {
		if !take(d.qos) {
			return delivery{}, false
		}
		f.hold(m)
	}
	scan.After = after
	if after == "" {
		pop(&f.scans)
	}
	f.c.saver.dirty = true
	return d, true
}

// tick keeps a client that takes no messages from holding the memory that others need.
func (f *feed) tick(now host.Time) {
	switch {
	case f.bytes == 0:
		f.waitingSince = 0
	case f.waitingSince == 0:
		f.waitingSince = now
	case now.Sub(f.waitingSince) < shedAfter:
	case len(f.queue) > 0:
		f.shed()
	case now.Sub(f.waitingSince) >= stallTimeout && !f.c.s.deliveries.share.Fits(readBytes):
		f.c.endLocked(errStalled) // what is left is being written
	}
}

// shed drops the queue, and falls behind at its first messages.
func (f *feed) shed() {
	for _, d := range slices.Backward(f.queue) {
		if d.lease == nil {
			at := &f.cursors[d.message.partition]
			at.next, at.behind = d.message.offset, true
		}
		f.release(d.message)
		f.endLease(d.lease, false)
	}
	f.queue, f.stalled = nil, true
	f.c.out.wake() // it may have been the broker that was slow
}

// progress returns what a session has to store to resume here, or nil if the feed has no position.
func (f *feed) progress() *mqttsession.Progress {
	if f.cursors == nil {
		return nil
	}
	p := &mqttsession.Progress{
		Topic: f.c.hub.messages, Next: make([]int64, len(f.cursors)), Flights: f.c.out.storedFlights(),
		Scans: slices.Clone(f.scans),
	}
	for i := range p.Next {
		p.Next[i] = f.position(i)
	}
	for _, d := range f.queue {
		if d.lease == nil {
			p.Next[d.message.partition] = min(p.Next[d.message.partition], d.message.offset)
		}
	}
	return p
}

// locked runs fn with both locks.
func (f *feed) locked(fn func()) {
	f.c.hub.mu.Lock()
	defer f.c.hub.mu.Unlock()
	f.c.mu.Lock()
	defer f.c.mu.Unlock()
	fn()
}

// put adds or replaces a subscription. Both locks are held.
func (f *feed) put(stored mqttsession.Subscription) {
	f.drop(stored.Filter)
	if f.subscriptions == nil {
		f.subscriptions = map[string]*subscription{}
	}
	sub := &subscription{Subscription: stored, feed: f, shared: isShared(stored), expiry: f.c.expiry}
	f.subscriptions[sub.Filter] = sub
	f.tree, f.changes = nil, f.changes+1
	f.filterBytes += len(sub.Filter)
	f.c.reserve(subscriptionBytes(sub.Filter, len(f.cursors)))
	if sub.shared {
		f.c.hub.join(sub)
	} else {
		f.c.hub.tree.Add(sub.Filter, sub)
	}
}

func isShared(sub mqttsession.Subscription) bool {
	return strings.HasPrefix(sub.Filter, mqttproto.SharePrefix)
}

// drop removes a subscription, and reports whether there was one. Both locks are held.
func (f *feed) drop(filter string) bool {
	sub := f.subscriptions[filter]
	if sub == nil {
		return false
	}
	delete(f.subscriptions, filter)
	f.tree, f.changes = nil, f.changes+1
	f.filterBytes -= len(filter)
	f.c.reserve(-subscriptionBytes(filter, len(f.cursors)))
	if sub.shared {
		f.c.hub.leave(sub)
	} else {
		f.c.hub.tree.Remove(filter, sub)
	}
	return true
}

// resume continues the deliveries of a stored session.
func (f *feed) resume(sc *host.Scope, stored *mqttsession.Session) error {
	c, p := f.c, &stored.Progress
	if len(stored.Subscriptions)+len(p.Flights) == 0 {
		return nil
	}
	ends, err := c.hub.ends.get(sc)
	if err == nil && len(p.Scans) > 0 {
		_, err = c.hub.retained.catchUp(sc)
	}
	if err != nil {
		return err
	}
	if p.Topic == c.hub.messages && len(p.Next) > len(ends) {
		return errTopicsChanged // this broker has yet to learn of new partitions
	}
	needed := 0
	for _, sub := range stored.Subscriptions {
		needed += subscriptionBytes(sub.Filter, len(ends))
	}
	if !c.mayReserve(needed) {
		return errMemoryFull
	}
	sameLog := p.Topic == c.hub.messages
	needsBacklog := slices.ContainsFunc(stored.Subscriptions, func(s mqttsession.Subscription) bool {
		return !isShared(s)
	})
	f.locked(func() {
		c.hub.attach(ends)
		f.cursors = make([]cursor, len(ends))
		for i := range f.cursors {
			at := &f.cursors[i]
			if !needsBacklog {
				at.next = max(ends[i], c.hub.tails[i].next.Load())
			} else if sameLog && i < len(p.Next) {
				at.next = min(p.Next[i], ends[i]) // after a restore the log may end earlier
			}
			at.behind, at.resumedAt = at.next < c.hub.tails[i].next.Load(), ends[i]
		}
		for _, sub := range stored.Subscriptions {
			sub.From = clampOffsets(sub.From, ends, sameLog)
			f.put(sub)
		}
		f.scans = slices.DeleteFunc(p.Scans, func(s mqttsession.Scan) bool { return f.subscriptions[s.Filter] == nil })
		c.out.resume(p.Flights, sameLog)
	})
	return nil
}

func clampOffsets(offsets, ends []int64, sameLog bool) []int64 {
	if !sameLog {
		return nil
	}
	for i := range min(len(offsets), len(ends)) {
		offsets[i] = min(offsets[i], ends[i])
	}
	return offsets
}

// detach ends the feed after the sender has stopped, and returns its last progress if the client was accepted.
func (f *feed) detach(accepted bool) (last *mqttsession.Progress) {
	if f.cursors == nil {
		return nil
	}
	f.locked(func() {
		if accepted {
			last = f.progress()
		}
		for _, filter := range slices.Sorted(maps.Keys(f.subscriptions)) {
			f.drop(filter)
		}
		for _, d := range f.queue {
			f.release(d.message)
			f.endLease(d.lease, false)
		}
		f.c.out.releaseAll()
		f.c.hub.attached--
		f.cursors, f.queue = nil, nil
	})
	return last
}
