package mqtt

import (
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/messaging/mqtt/mqttproto"
	"github.com/weirmq/weir/broker/messaging/mqtt/routing"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

// backlog is the task that reads the log for one feed: first the deliveries that a resumed session repeats, then the
// partitions in which it is behind.
//
// A feed has at most one such task. It reads and matches without c.mu, and take discards the result if the cursor or
// the subscriptions have changed meanwhile. rejoin holds both hub.mu and c.mu when it makes the feed live again, so the
// tail cannot pass a message in between.
type backlog struct {
	c      *conn
	reader *routing.Reader
}

// place is a record of a log.
type place struct {
	partition int32
	offset    int64
}

// wantedRead returns where the feed has to read next, if it has room for that. c.mu is held.
func (f *feed) wantedRead() (place, bool) {
	if !f.c.serving {
		return place{}, false
	}
	if repeat := f.c.out.firstRepeat(); repeat != nil {
		return place{repeat.Partition, repeat.Offset}, repeat.delivery.message == nil
	}
	if f.stalled || f.bytes > queueBytesMax/2 {
		return place{}, false
	}
	for range f.cursors {
		f.turn = (f.turn + 1) % len(f.cursors)
		if at := f.cursors[f.turn]; at.behind {
			return place{int32(f.turn), at.next}, true
		}
	}
	return place{}, false
}

// refill starts the backlog task if it has work. c.mu is held.
func (f *feed) refill() {
	if f.reading {
		return
	}
	from, wanted := f.wantedRead()
	if wanted {
		f.reading = true
		b := &backlog{c: f.c}
		f.c.s.h.Go(f.c.Scope, "broker.mqtt.backlog", func(sc *host.Scope) { b.run(sc, from) })
	}
}

func (b *backlog) run(sc *host.Scope, from place) {
	c, s := b.c, b.c.s
	b.reader = s.router.NewReader()
	for wanted, delays := true, retryDelays(); wanted; {
		if b.rejoin(from) || b.read(sc, from) {
			delays = retryDelays()
		} else if delays.Wait(sc, s.h) != nil {
			return
		}
		c.mu.Lock()
		from, wanted = c.feed.wantedRead()
		c.feed.reading = wanted
		c.mu.Unlock()
	}
}

// read reads the log once at from, and reports whether the feed has made progress.
func (b *backlog) read(sc *host.Scope, from place) bool {
	c, s := b.c, b.c.s
	if s.backlog.Acquire(sc, 1) != nil {
		return false
	}
	defer s.backlog.Release(1)
	filters, repeating := b.filters()
	q := routing.Query{From: c.hub.partition(from.partition), Offset: from.offset, MaxBytes: readBytes}
	keys := filters.keys
	if repeating { // the client may have unsubscribed since
		keys, q.MaxBytes = []routing.Key{routing.Everything}, lookupBytes
	}
	got, err := b.reader.Read(sc, q, keys...)
	if err == nil {
		err = c.hub.prepare(sc, from.partition, &got)
	}
	failing.MQTTDelivery.For(fmt.Sprint(q.From, " at offset ", q.Offset)).Report(s.h.Log(), err)
	if err != nil {
		if sc.Err() == nil {
			s.warn("failed to read messages for an MQTT subscriber; retrying", "error", err)
		}
		return false
	}
	if got.Start > from.offset {
		s.warn("retention has deleted messages that an MQTT subscriber had not read; raise retention.ms of the topic "+
			MessageTopic, "client_id", fmt.Sprintf("%.100s", c.clientID), "records", got.Start-from.offset)
	}
	return b.take(from, got.Fetched, filters, match(&filters.tree, got.Records, from.partition))
}

// filterSet is the unshared subscriptions of a feed at one moment.
type filterSet struct {
	tree mqttproto.Tree[*subscription]
	keys []routing.Key
}

// filters returns the feed's current filterSet, and whether deliveries have yet to be repeated. It builds the set
// without c.mu, because the hub and the forwarder would have to wait for that lock.
func (b *backlog) filters() (_ *filterSet, repeating bool) {
	c, f := b.c, &b.c.feed
	c.mu.Lock()
	set, changes, repeating := f.filters, f.changes, c.out.repeats > 0
	var subscriptions map[string]*subscription
	if set == nil {
		subscriptions = maps.Clone(f.subscriptions)
	}
	c.mu.Unlock()
	if set != nil {
		return set, repeating
	}
	filters := slices.Sorted(maps.Keys(subscriptions))
	set = &filterSet{keys: keysOf(filters)}
	for _, filter := range filters {
		if sub := subscriptions[filter]; !sub.shared {
			set.tree.Add(filter, sub)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.changes == changes {
		f.filters = set
	}
	return set, repeating
}

// matched is a message with the subscriptions whose filters match it.
type matched struct {
	message       *message
	subscriptions []*subscription
}

func match(tree *mqttproto.Tree[*subscription], records []batch.Record, partition int32) (found []matched) {
	for i := range records {
		topic, valid := topicOf(&records[i])
		if !valid {
			continue
		}
		if subscriptions := tree.AppendMatches(nil, topic); len(subscriptions) > 0 {
			found = append(found, matched{newMessage(topic, &records[i], partition), subscriptions})
		}
	}
	return found
}

// rejoin makes the feed live in a partition if the tail has not passed its cursor, which is at from.
func (b *backlog) rejoin(from place) (live bool) {
	f := &b.c.feed
	f.locked(func() {
		if f.cursors == nil || b.c.out.firstRepeat() != nil || from.partition < 0 {
			return
		}
		at := &f.cursors[from.partition]
		live = at.next >= b.c.hub.tails[from.partition].next.Load()
		if live {
			at.behind, f.filters = false, nil
		}
	})
	return live
}

// take uses the result of a read, and reports whether that got the feed any further.
func (b *backlog) take(from place, got forward.Fetched, filters *filterSet, found []matched) bool {
	c, f := b.c, &b.c.feed
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.serving || f.filters != filters {
		return true
	}
	defer c.out.wake()
	if c.out.firstRepeat() != nil {
		return c.out.loadRepeats(from, got, &filters.tree)
	}
	if from.partition < 0 {
		return true
	}
	at := &f.cursors[from.partition]
	if !at.behind || at.next != from.offset { // the client has acknowledged the repeat, or the queue was dropped
		return true
	}
	for _, m := range found {
		if !f.offer(m.message, m.subscriptions) {
			return at.next > from.offset
		}
	}
	at.next = max(at.next, got.Next)
	return at.next > from.offset
}
