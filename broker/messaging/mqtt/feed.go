package mqtt

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/internal/host"
)

const (
	// queueBytesMax bounds the messages that wait in memory for one subscriber. The rest wait in the log.
	queueBytesMax = 2 << 20
	// shedAfter is how long a subscriber may take nothing before its queue is dropped, to be read again later.
	shedAfter = 3 * time.Second
)

// feed tracks the messages that a connection's subscriptions have yet to be sent. It has a cursor in each partition of
// the message topic, which is in one of two states:
//
//	live    the hub's tail task offers it each matching record
//	behind  a backlog task reads the log for it, until the cursor has reached the tail again
//
// A live feed falls behind when it has no room for a message, or when its queue is dropped because the client takes
// nothing. The messages are then read again from the log, so a slow subscriber loses none, holds little memory and
// never delays the others. In both states the cursor passes the offsets in order, and only once a matching message is
// in the queue.
//
// The sender takes messages from the queue, and the saver stores the position of the first unsent one (rule 73). c.mu
// guards the feed. A change of the subscriptions holds hub.mu too.
type feed struct {
	c             *conn
	subscriptions map[string]*subscription
	filterBytes   int             // of subscriptions
	matches       []*subscription // for hub.dispatch, under hub.mu

	cursors  []cursor // by partition; nil unless the hub counts the feed
	queue    []delivery
	bytes    int          // of the messages in queue and in the sender
	leases   int          // shared messages that are not completed
	retained retainedFeed // goes before queue, which has the newer values
	system   systemFeed
	paused   bool // a SUBSCRIBE is in progress
	reading  bool // a backlog task runs
	turn     int  // the partition whose backlog was read last

	// filters is for the backlog task. It is nil when the subscriptions have changed, and while the feed is live.
	filters *filterSet
	changes int // counts changes of the subscriptions, to detect an outdated filterSet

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
	via     *subscription // one of the subscriptions that cover the message
	ids     []uint32      // subscription identifiers
	lease   *lease        // of a shared message, which its queue group keeps track of instead of the session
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
		d.message, d.via, d.qos = m, sub, max(d.qos, min(m.QoS, options.QoS()))
		d.retain = d.retain || m.Retain && options.RetainAsPublished()
		if sub.ID != 0 {
			d.ids = append(d.ids, sub.ID)
		}
	}
	return d, d.message != nil
}

// offerLive queues a message from the tail. If there is no room, the feed falls behind at that message. hub.mu is held.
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

// offer queues a message if a subscription covers it, and moves the cursor past it. If there is no room for the
// message, the cursor stops at it and offer reports false.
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
	return (f.bytes == 0 || f.bytes+m.size <= queueBytesMax) && f.c.s.deliveries.admits(f.c.delivering, m, f.bytes == 0)
}

func (f *feed) hold(m *message) {
	f.bytes += m.size
	f.c.delivering.Attribute(int64(m.size))
	f.c.s.deliveries.hold(m)
}

func (f *feed) release(m *message) {
	f.bytes -= m.size
	f.c.delivering.Attribute(-int64(m.size))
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

// next removes and returns the next delivery, if take allows its QoS. $SYS messages go first, then retained ones, then
// the queue. The message stays charged to the feed. more means that a scan of retained messages has advanced without
// finding one, so the caller should call again.
func (f *feed) next(take func(qos byte) bool) (d delivery, more bool) {
	switch {
	case f.paused:
	case len(f.system.queue) > 0:
		d = pop(&f.system.queue)
		f.hold(d.message)
		return d, false
	case len(f.retained.scans) > 0:
		return f.retained.next(take)
	case len(f.queue) > 0 && take(f.queue[0].qos):
		d = pop(&f.queue)
		f.retained.correct(d)
		return d, false
	case take(1): // the client has room again, so the backlog may be read
		f.stalled = false
	}
	return delivery{}, false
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
	case f.retained.holdsMessages():
		f.retained.endLoad()
		f.c.out.wake()
	case now.Sub(f.waitingSince) >= stallTimeout && !f.c.s.deliveries.share.Fits(readBytes):
		f.c.endLocked(errStalled) // the remaining messages are with the sender and cannot be dropped
	}
}

// shed drops the queue, and moves each cursor back to its first dropped message, from where the backlog task reads
// again. Shared messages are released to the other members.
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
	f.c.out.wake() // the broker, not the client, may have been slow, so look again
}

// progress returns what a session has to store to resume here, or nil if the feed has no position.
func (f *feed) progress() *mqttsession.Progress {
	if f.cursors == nil {
		return nil
	}
	return &mqttsession.Progress{
		Topic: f.c.hub.messages, Next: f.firstUnsent(), Flights: f.c.out.storedFlights(),
		Scans: f.retained.storedScans(), Origin: f.c.hub.epochs.origin(),
	}
}

// firstUnsent returns, for each partition, the offset of the first message that has not gone to the sender.
func (f *feed) firstUnsent() []int64 {
	next := make([]int64, len(f.cursors))
	for i := range next {
		next[i] = f.position(i)
	}
	for _, d := range f.queue {
		if d.lease == nil {
			next[d.message.partition] = min(next[d.message.partition], d.message.offset)
		}
	}
	return next
}

// locked runs fn with hub.mu and c.mu held.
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
	f.filters, f.changes = nil, f.changes+1
	f.filterBytes += len(sub.Filter)
	f.c.reserve(subscriptionBytes(sub.Filter, len(f.cursors)))
	if sub.shared {
		f.c.hub.join(sub)
	} else {
		f.c.hub.tree.Add(sub.Filter, sub)
		f.c.hub.interest.Add(routing.KeyOf(sub.Filter))
		f.system.add(sub)
	}
	f.c.hub.stats.subscriptions.Add(1)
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
	f.filters, f.changes = nil, f.changes+1
	f.filterBytes -= len(filter)
	f.c.reserve(-subscriptionBytes(filter, len(f.cursors)))
	if sub.shared {
		f.c.hub.leave(sub)
	} else {
		f.c.hub.tree.Remove(filter, sub)
		f.c.hub.interest.Remove(routing.KeyOf(filter))
		f.system.remove(sub)
	}
	f.c.hub.stats.subscriptions.Add(-1)
	return true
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
		f.retained.endLoad()
		f.c.out.releaseAll()
		f.c.hub.attached--
		f.cursors, f.queue = nil, nil
	})
	return last
}
