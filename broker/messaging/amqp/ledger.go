package amqp

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/messaging/queueing/bus"
)

// outcome is the state of a published message.
type outcome uint8

const (
	storing outcome = iota
	stored
	failed
)

// confirms numbers the messages that a channel publishes in confirm mode, and reports their outcomes in that order. The
// writes go to different queues and finish in any order. An outcome waits for all earlier ones, because a basic.ack
// with multiple set would otherwise confirm a message that is not stored yet. It does no I/O, and conn.mu guards it.
type confirms struct {
	reported uint64    // how many messages have been confirmed to the client
	outcomes []outcome // of the messages after those, in order
}

// add returns the number of a new message.
func (c *confirms) add() uint64 {
	c.outcomes = append(c.outcomes, storing)
	return c.reported + uint64(len(c.outcomes))
}

func (c *confirms) complete(number uint64, o outcome) { c.outcomes[number-c.reported-1] = o }

// next removes the leading run of messages that have the same outcome. It returns the number of the last one, the
// length of the run and the outcome. The length is 0 while the first message is still being stored.
func (c *confirms) next() (last uint64, count int, _ outcome) {
	if len(c.outcomes) == 0 || c.outcomes[0] == storing {
		return c.reported, 0, storing
	}
	first := c.outcomes[0]
	for count < len(c.outcomes) && c.outcomes[count] == first {
		count++
	}
	c.reported += uint64(count)
	c.outcomes = c.outcomes[count:]
	return c.reported, count, first
}

// source is a consumer, or one basic.get, as its deliveries refer to it.
type source struct {
	queue    bus.Queue
	limited  bool // the prefetch counts apply
	counted  bool // redeliveries have the header x-delivery-count
	prefetch int  // 0 is no limit
	unacked  int
	timeout  time.Duration // for an acknowledgement; 0 is none
	timeouts timeoutChoices
}

// verdict is what a client wants done with a delivery. accepted is basic.ack; the others come from basic.nack and
// basic.reject.
type verdict uint8

const (
	undecided verdict = iota
	accepted
	rejected
	requeued
)

// unacked is a delivery that its client has yet to acknowledge.
type unacked struct {
	tag  uint64
	from *source // nil once it is acknowledged
	// The fields of its bus.Receipt, except the topic, which is in from.
	offset           int64
	partition, count int32

	postponed verdict // the verdict that waits for the transaction's commit
	tick      uint32  // window.tick at the time of the delivery
}

// window assigns the delivery tags of a channel, keeps each delivery until it is settled, and derives the consumers'
// credit from the prefetch limits. Tags only grow, so list stays sorted. A delivery is settled at most once, and a tag
// that is unknown or already decided is an error, so one acknowledgement cannot finish another message. It does no I/O,
// and conn.mu guards it.
type window struct {
	// The prefetch counts: each applies to every new consumer, and shared to the channel as a whole. 0 is no limit.
	each, shared int

	lastTag uint64
	tick    uint32    // counts timeoutTicks; see timeout.go
	list    []unacked // by tag
	open    int       // entries of list that are not acknowledged
	limited int       // open entries that count towards shared

	shortestTimeout time.Duration // no entry has a shorter acknowledgement timeout
	policyVersion   uint64        // that the timeouts of all entries reflect
}

// credit returns how many messages a source may receive now, up to most.
func (w *window) credit(from *source, most int) (c bus.Credit) {
	if from.limited && from.prefetch > 0 {
		most = min(most, from.prefetch-from.unacked)
	}
	// As in RabbitMQ, a full channel also stops the consumers that do not acknowledge, except that of direct replies.
	if w.shared > 0 && w.limited >= w.shared && !from.limited && !strings.HasPrefix(from.queue.Name, replyTo) {
		return c
	}
	c.Shared = from.limited && w.shared > 0 && most > 0
	if c.Shared {
		most = min(most, w.shared-w.limited)
	}
	c.Messages = max(most, 0)
	return c
}

// skip uses up and returns the next tag without keeping an entry, as for a delivery that needs no acknowledgement.
func (w *window) skip() uint64 {
	w.lastTag++
	return w.lastTag
}

// add keeps a delivery until it is settled, and returns its tag.
func (w *window) add(from *source, r bus.Receipt) uint64 {
	w.list = append(w.list, unacked{
		tag: w.skip(), from: from, offset: r.Offset, partition: r.Partition, count: r.Count, tick: w.tick,
	})
	w.count(from, 1)
	return w.lastTag
}

func (w *window) count(from *source, n int) {
	from.unacked += n
	w.open += n
	if from.limited {
		w.limited += n
	}
}

// find returns the part of the list that an acknowledgement names: one delivery or, with multiple, that one and all
// earlier ones. With multiple, tag 0 names all. known is false if the tag is unknown, settled, or already decided in
// the open transaction.
func (w *window) find(tag uint64, multiple bool) (part []unacked, known bool) {
	if tag == 0 && multiple {
		return w.list, true
	}
	at, found := w.search(tag)
	switch {
	case !found || w.list[at].from == nil || w.list[at].postponed != undecided:
		return nil, false
	case multiple:
		return w.list[:at+1], true
	}
	return w.list[at : at+1], true
}

func (w *window) search(tag uint64) (at int, found bool) {
	return slices.BinarySearchFunc(w.list, tag, func(u unacked, tag uint64) int { return cmp.Compare(u.tag, tag) })
}

// since returns the part of the list from a tag on.
func (w *window) since(tag uint64) []unacked {
	at, _ := w.search(tag)
	return w.list[at:]
}

// postpone notes a verdict for the undecided deliveries in a part of the list. They still count as unacknowledged.
func postpone(part []unacked, v verdict) {
	for i := range part {
		part[i].postponed = cmp.Or(part[i].postponed, v)
	}
}

// rollBack forgets the verdicts of the open transaction.
func (w *window) rollBack() {
	for i := range w.list {
		w.list[i].postponed = undecided
	}
}

// remove takes out the deliveries in part whose postponed verdict equals postponed, and passes each one's receipt to
// settle.
func (w *window) remove(part []unacked, postponed verdict, settle func(bus.Queue, bus.Receipt)) {
	for i := range part {
		if u := &part[i]; u.from != nil && u.postponed == postponed {
			settle(u.from.queue, bus.Receipt{
				Topic: u.from.queue.ID, Partition: u.partition, Offset: u.offset, Count: u.count,
			})
			w.count(u.from, -1)
			u.from = nil
		}
	}
	w.compact()
}

// compact drops settled entries, so that the list stays in proportion to the open ones even if an old one stays open.
func (w *window) compact() {
	for len(w.list) > 0 && w.list[0].from == nil {
		w.list = w.list[1:]
	}
	switch {
	case w.open == 0:
		w.list = nil
	case len(w.list) > w.open+w.open/4:
		w.list = slices.DeleteFunc(w.list, func(u unacked) bool { return u.from == nil })
		if cap(w.list) > 2*w.open {
			w.list = slices.Clone(w.list)
		}
	}
}
