package mqtt

import (
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/mqttproto"
	"github.com/weirmq/weir/host"
)

// memoryRetry is how long a subscriber with nothing to send waits when others hold the memory for deliveries.
const memoryRetry = 100 * time.Millisecond

// backlog is the task that reads the log for one feed: first the deliveries that a resumed session repeats, then the
// partitions in which it is behind.
type backlog struct {
	c      *conn
	reader *forward.Reader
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
	if f.bytes > queueBytesMax/2 {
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
	b.reader = s.deps.Forwarder.NewReader()
	for wanted := true; wanted; {
		advanced := b.rejoin(from)
		if !advanced {
			if s.backlog.Acquire(sc, 1) != nil {
				return
			}
			got, err := b.reader.Read(sc, c.hub.partition(from.partition), from.offset, readBytes, 0)
			advanced = err == nil && b.take(from, got)
			s.backlog.Release(1)
			if err != nil && sc.Err() == nil {
				s.warn("failed to read messages for an MQTT subscriber; retrying", "error", err)
			}
		}
		if !advanced && s.h.Sleep(sc, memoryRetry) != nil {
			return
		}
		c.mu.Lock()
		from, wanted = c.feed.wantedRead()
		c.feed.reading = wanted
		c.mu.Unlock()
	}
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
			at.behind = false
		}
	})
	return live
}

// take uses the result of a read, and reports whether that got the feed any further.
func (b *backlog) take(from place, got forward.Fetched) (advanced bool) {
	c, f := b.c, &b.c.feed
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.serving {
		return true
	}
	defer c.out.wake()
	var tree mqttproto.Tree[*subscription]
	for _, filter := range slices.Sorted(maps.Keys(f.subscriptions)) {
		if sub := f.subscriptions[filter]; !sub.shared {
			tree.Add(filter, sub)
		}
	}
	if c.out.firstRepeat() != nil {
		return c.out.loadRepeats(from, got, &tree)
	}
	if from.partition < 0 {
		return true
	}
	at := &f.cursors[from.partition]
	if !at.behind || at.next != from.offset { // it was read for a delivery that has been acknowledged meanwhile
		return true
	}
	var matches []*subscription
	for i := range got.Records {
		r := &got.Records[i]
		topic, valid := topicOf(r)
		if !valid {
			continue
		}
		matches = tree.AppendMatches(matches[:0], topic)
		if len(matches) > 0 && !f.offer(newMessage(topic, r, from.partition), matches) {
			return at.next > from.offset
		}
	}
	at.next = max(at.next, got.Next)
	return at.next > from.offset
}
