package smallworld

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
)

const (
	// calmPause separates two messages before the event. It lets the writes that follow an acknowledgement finish, so
	// that they count among the steps of their message.
	calmPause = 250 * time.Millisecond
	// shortestPause is the first pause after the event. They then grow with the time since, so that a few messages meet
	// an outage of milliseconds as well as one of seconds.
	shortestPause = 10 * time.Millisecond
	// longestPause keeps the members of groups in them, because they send heartbeats only with messages.
	longestPause = 4 * time.Second
	// warmUpPatience is how long a producer waits for a message that may have preceded its consumer's subscription.
	warmUpPatience = 3 * time.Second
)

// message is what the clients of an application saw of one message. A time of 0 is yet to come.
type message struct {
	topic int // its index among those of a load
	rank  int // how many deliveries of any message preceded its first

	sentAt, confirmedAt, acknowledgedAt host.Time
	deliveries                          []delivery
	unsureSends                         int // attempts that may have stored it, besides the confirmed one
	// troubles are those of both clients, from its sending until that of the next message.
	troubles []trouble
	// crossing describes how it went from one zone to another, if it did.
	crossing string
}

type delivery struct {
	at host.Time
	// afterAcknowledgement and afterTrouble say what the consumer had done with the previous delivery.
	afterAcknowledgement, afterTrouble bool
}

type trouble struct {
	at   host.Time
	role resident.Role
	addr string
	err  error
}

func (t trouble) String() string {
	return fmt.Sprintf("at %v the %s got this from %s: %v", t.at.Sub(0), t.role, t.addr, t.err)
}

func (m *message) String() string {
	text := fmt.Sprintf("sent at %v, confirmed at %v", m.sentAt.Sub(0), m.confirmedAt.Sub(0))
	for _, d := range m.deliveries {
		text += fmt.Sprintf(", delivered at %v", d.at.Sub(0))
	}
	text += fmt.Sprintf(" and acknowledged at %v.", m.acknowledgedAt.Sub(0))
	if n := len(m.troubles); n > 0 {
		text += fmt.Sprintf(" %d attempts failed: %s; and finally %s", n, m.troubles[0], m.troubles[n-1])
	}
	return text
}

func (m *message) isDone() bool { return m.confirmedAt != 0 && m.acknowledgedAt != 0 }

func (m *message) doneAt() host.Time { return max(m.confirmedAt, m.acknowledgedAt) }

// ledger is the flow of an application in a small world. It sends one message at a time unless it has a load, and
// records what happens.
type ledger struct {
	Scenario
	name string
	w    *sim.World
	h    host.Host
	wake host.Parker // of the producer

	messages []*message // by id, from 1
	served   bool       // some message has made the round trip
	// judgedFrom is the index of the first message after the warm-up.
	judgedFrom int
	eventAt    host.Time // 0 until the event
	// stopsAt is the number of messages after which the producer stops, or 0.
	stopsAt int
	// consumerTroubled says that the consumer has had trouble since its last delivery.
	consumerTroubled bool
	delivered        int

	// These are for a load.
	schedule  schedule
	reconnect func()
}

func (l *ledger) last() *message { return l.messages[len(l.messages)-1] }

// dueAt returns when the next message is to be sent, or false if it has to wait for the last.
func (l *ledger) dueAt() (host.Time, bool) {
	if l.load != nil {
		return l.loadDueAt()
	}
	if len(l.messages) == 0 {
		return 0, true
	}
	last := l.last()
	switch {
	case !l.served:
		return last.confirmedAt.Add(warmUpPatience), true
	case !last.isDone(), len(l.messages) == l.stopsAt:
		return 0, false
	case l.eventAt == 0, l.stopsAt > 0:
		return last.doneAt().Add(calmPause), true
	}
	pause := min(max(shortestPause, last.doneAt().Sub(l.eventAt)/2), longestPause)
	return last.doneAt().Add(pause), true
}

// Next implements resident.Flow.
func (l *ledger) Next(sc *host.Scope) (int64, error) {
	for {
		due, known := l.dueAt()
		if known && due <= l.w.Now() {
			l.messages = append(l.messages, &message{topic: l.takeTopic(), sentAt: l.w.Now()})
			return int64(len(l.messages)), nil
		}
		var until host.Time // on the machine's clock
		if known {
			until = l.h.Now().Add(due.Sub(l.w.Now()))
		}
		if err := l.wake.Park(sc, until); err != nil && !errors.Is(err, host.ErrTimeout) {
			return 0, err
		}
	}
}

// Confirmed implements resident.Flow.
func (l *ledger) Confirmed(id int64) { l.messages[id-1].confirmedAt = l.w.Now() }

// Unsure implements resident.Flow.
func (l *ledger) Unsure(id int64) { l.messages[id-1].unsureSends++ }

// Received implements resident.Flow.
func (l *ledger) Received(id int64, addr string) {
	if id < 1 || id > int64(len(l.messages)) {
		l.w.Fail(fmt.Errorf("%s got message %d from %s, which it has not sent", l.name, id, addr))
		return
	}
	m := l.messages[id-1]
	if len(m.deliveries) == 0 {
		m.rank = l.delivered
	}
	l.delivered++
	m.deliveries = append(m.deliveries, delivery{l.w.Now(), m.acknowledgedAt != 0, l.consumerTroubled})
	l.consumerTroubled = false
}

// Acknowledged implements resident.Flow.
func (l *ledger) Acknowledged(id int64) {
	if m := l.messages[id-1]; m.acknowledgedAt == 0 {
		m.acknowledgedAt = l.w.Now()
	}
	l.served = true
	l.wake.Unpark()
}

// Troubled implements resident.Flow.
func (l *ledger) Troubled(role resident.Role, addr string, err error) {
	if role == resident.Consumer {
		l.consumerTroubled = true
	}
	if len(l.messages) > 0 {
		l.last().troubles = append(l.last().troubles, trouble{l.w.Now(), role, addr, err})
	}
}

// noteEvent shortens the producer's pause.
func (l *ledger) noteEvent() {
	l.eventAt = l.w.Now()
	l.wake.Unpark()
}

// stopAfter makes the producer send n more messages, at the pace of a world without an event.
func (l *ledger) stopAfter(n int) {
	l.stopsAt = len(l.messages) + n
	l.wake.Unpark()
}

func (l *ledger) hasStopped() bool { return len(l.messages) == l.stopsAt && l.allDone() }

// allDone reports whether every message since the warm-up has made its round trip.
func (l *ledger) allDone() bool {
	return !slices.ContainsFunc(l.messages[l.judgedFrom:], func(m *message) bool { return !m.isDone() })
}

// doneSince counts the messages that were sent after a time and have made their round trip.
func (l *ledger) doneSince(since host.Time) (n int) {
	for _, m := range l.messages {
		if m.sentAt > since && m.isDone() {
			n++
		}
	}
	return n
}
