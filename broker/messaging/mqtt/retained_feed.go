package mqtt

import (
	"slices"

	"github.com/weirmq/weir/broker/messaging/mqtt/mqttsession"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/internal/host"
)

// loadSpanMax bounds the offsets that one round of a bodyLoad covers.
const loadSpanMax = 1024

// denseMessagesMin is how many wanted messages within loadSpanMax justify a read of more than lookupBytes. For that the
// leader decodes half a megabyte, of whichever topics, which costs about as much as this many lookups.
const denseMessagesMin = 32

// retainedFeed is the retained messages that a connection has yet to be sent. It keeps a scan, which is a position in
// the retained store, for each new subscription, and not the messages themselves. So a filter that matches millions of
// topics holds few of them in memory, and a resumed session can continue the scan. The sender takes these messages
// before the feed's queue, whose values are newer. c.mu guards it.
type retainedFeed struct {
	c           *conn
	scans       []mqttsession.Scan
	load        *bodyLoad    // of the first scan, once that has met a message that is not in memory
	corrections []correction // oldest first
}

// bodyLoad reads the remaining messages of a scan from the log. It goes by offset, so that it reads each part of the
// log once, and from the highest offset down, so that Scan.Below can store its progress.
type bodyLoad struct {
	scan mqttsession.Scan
	stop func()

	// Guarded by c.mu.
	messages []*message // by descending offset; they are charged to the feed
	done     bool
}

// next is feed.next for the first scan.
func (r *retainedFeed) next(take func(qos byte) bool) (d delivery, more bool) {
	if r.load != nil {
		return r.nextLoaded(take)
	}
	scan, store := &r.scans[0], &r.c.hub.retained
	offset, after := store.step(scan)
	if m := store.body(offset); m != nil {
		d = r.deliveryOf(m)
	} else if offset >= 0 {
		if take(1) {
			r.beginLoad()
		}
		return delivery{}, false
	}
	if d.message != nil {
		if !take(d.qos) {
			return delivery{}, false
		}
		r.c.feed.hold(d.message)
	}
	scan.After = after
	if after == "" {
		pop(&r.scans)
	}
	r.c.saver.dirty = true
	return d, true
}

func (r *retainedFeed) deliveryOf(m *message) delivery {
	d, _ := newDelivery(m, r.c.feed.subscriptions[r.scans[0].Filter])
	d.retain = true
	return d
}

func (r *retainedFeed) nextLoaded(take func(qos byte) bool) (d delivery, more bool) {
	l := r.load
	if len(l.messages) > 0 {
		d = r.deliveryOf(l.messages[0])
		if !take(d.qos) {
			return delivery{}, false
		}
		m := pop(&l.messages)
		r.scans[0].Below, more = m.offset, true
		if d.message == nil {
			r.c.feed.release(m)
		}
	}
	if len(l.messages) == 0 && l.done {
		r.endLoad()
		pop(&r.scans)
		more = true
	} else if len(l.messages) == 0 && more {
		r.c.changed.Broadcast()
	}
	r.c.saver.dirty = r.c.saver.dirty || more
	return d, more
}

// endScans ends the scans of some filters. If the client has subscribed again rather than unsubscribed, it keeps their
// corrections, because the new scan would not send a deletion.
func (r *retainedFeed) endScans(filters []string, unsubscribed bool) {
	sorted := slices.Sorted(slices.Values(filters))
	ends := func(s mqttsession.Scan) bool {
		_, found := slices.BinarySearch(sorted, s.Filter)
		return found && (unsubscribed || s.Below != mqttsession.OneTopic)
	}
	if r.load != nil && ends(r.scans[0]) {
		r.endLoad()
	}
	r.scans = slices.DeleteFunc(r.scans, ends)
	r.corrections = slices.DeleteFunc(r.corrections, func(c correction) bool { return ends(c.Scan) })
}

func (r *retainedFeed) holdsMessages() bool { return r.load != nil && len(r.load.messages) > 0 }

func (r *retainedFeed) beginLoad() {
	sc, stop := r.c.Scope.Child(0)
	l := &bodyLoad{scan: r.scans[0], stop: stop}
	r.load = l
	r.c.s.h.Go(sc, "broker.mqtt.load", func(sc *host.Scope) { l.run(sc, r.c) })
}

func (r *retainedFeed) endLoad() {
	if r.load == nil {
		return
	}
	r.load.stop()
	for _, m := range r.load.messages {
		r.c.feed.release(m)
	}
	r.load = nil
}

func (l *bodyLoad) run(sc *host.Scope, c *conn) {
	offsets := l.list(&c.hub.retained)
	c.s.deliveries.add(8 * cap(offsets))
	defer c.s.deliveries.add(-8 * cap(offsets))
	reader := bodyReader{c: c, reader: c.s.router.NewReader(), offsets: offsets, span: loadSpanMax}
	for c.await(sc, 0, func() bool { return len(l.messages) == 0 }) == nil {
		messages, err := reader.readLast(sc)
		if err != nil || !l.hand(c, messages, len(reader.offsets) == 0) { // after an error the connection ends
			return
		}
	}
}

// list returns the offsets of the scan's messages, ascending.
func (l *bodyLoad) list(store *retainedStore) (offsets []int64) {
	for more := true; more; more = l.scan.After != "" {
		var offset int64
		offset, l.scan.After = store.step(&l.scan)
		if offset >= 0 {
			offsets = append(offsets, offset)
		}
	}
	slices.Sort(offsets)
	return offsets
}

// hand gives messages to the feed, and reports whether the load goes on.
func (l *bodyLoad) hand(c *conn, messages []*message, done bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.feed.retained.load != l {
		return false
	}
	for _, m := range messages {
		c.feed.hold(m)
	}
	l.messages, l.done = messages, done
	c.out.wake()
	return !done
}

// bodyReader reads retained messages by their offsets, from the last.
type bodyReader struct {
	c       *conn
	reader  *routing.Reader
	offsets []int64 // ascending
	span    int64   // how wide a range of offsets is likely to fit one call of readLast
}

// readLast reads the messages at the highest remaining offsets, and returns them in descending order. Some may be
// missing, because compaction removes messages that were replaced.
func (b *bodyReader) readLast(sc *host.Scope) (messages []*message, _ error) {
	s, store := b.c.s, &b.c.hub.retained
	if len(b.offsets) == 0 {
		return nil, nil
	}
	if err := s.backlog.Acquire(sc, 1); err != nil {
		return nil, err
	}
	defer s.backlog.Release(1)
	last, room := b.offsets[len(b.offsets)-1], readBytes
	if !b.c.delivering.Fits(readBytes) {
		room = smallMessageBytes
	}
	from := last + 1 - b.span
	b.span = min(2*b.span, loadSpanMax)
	dense := len(b.offsets) >= denseMessagesMin && last-b.offsets[len(b.offsets)-denseMessagesMin] < loadSpanMax
	var got routing.Result
	first, _ := slices.BinarySearch(b.offsets, from)
	for i, offset := range b.offsets[first:] {
		for got.Next <= offset {
			maxBytes := lookupBytes
			if dense {
				maxBytes = min(readBytes, lookupBytes*(len(b.offsets)-first-i))
			}
			var err error
			got, err = store.read(sc, b.reader, routing.Query{Offset: offset, MaxBytes: maxBytes, Wait: tailWait})
			if err != nil {
				return nil, err
			}
		}
		if m := messageAt(got.Records, place{mqttsession.RetainedPartition, offset}); m != nil && !store.emptied(m) {
			store.keep(m)
			messages = append(messages, m)
			room -= m.size
		}
		for room < 0 && len(messages) > 1 { // too many bytes: leave the lowest offsets to the next call
			room += pop(&messages).size
			from = messages[0].offset
			b.span = last + 1 - from
		}
	}
	first, _ = slices.BinarySearch(b.offsets, from)
	b.offsets = b.offsets[:first]
	slices.Reverse(messages)
	return messages, nil
}
