package amqp

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/internal/queueing/queuedef"

	"github.com/weirmq/weir/broker/internal/queueing/bus"
	"github.com/weirmq/weir/host"
	wire "github.com/weirmq/weir/internal/amqpwire"
)

const (
	timeoutArgument  = "x-consumer-timeout" // of a queue or a consumer
	timeoutAttribute = "amqp.consumerTimeout"
	defaultTimeout   = 30 * time.Minute // RabbitMQ's consumer_timeout
	// timeoutTick is the unit in which deliveries age. A broker that stands still counts none against its clients.
	timeoutTick = time.Second
)

func isTimeout(ms int64) bool { return ms > 0 && ms <= ttlMax }

func timeoutOf(info *bus.Info) time.Duration {
	ms, _ := strconv.ParseInt(info.Attributes[timeoutAttribute], 10, 64) // most queues have none
	return time.Duration(ms) * time.Millisecond
}

// timeoutFor returns that of a queue's deliveries, or 0.
func (s *Server) timeoutFor(info *bus.Info) time.Duration {
	if info.Attributes[queuedef.AMQPTimed] == "" {
		return timeoutOf(info)
	}
	return cmp.Or(timeoutOf(info), max(0, cmp.Or(s.listeners.AMQPConsumerTimeout, defaultTimeout)))
}

// age counts a timeoutTick. It returns a timeout that has passed, or 0.
func (w *window) age() (passed time.Duration) {
	for _, u := range w.list {
		waited := time.Duration(w.tick-u.tick) * timeoutTick
		if waited < w.shortestTimeout { // and so have the later ones
			break
		}
		if u.from != nil && u.from.timeout > 0 && waited >= u.from.timeout {
			passed = u.from.timeout
		}
	}
	w.tick++
	return passed
}

// timeouts enforces the acknowledgement timeout, so that a consumer that hangs does not keep its messages for ever. It
// lists the channels that have deliveries which can time out. One task ages them all once per timeoutTick, and runs
// only while the list is not empty. That task releases mu before it takes a connection's mutex, because deliveries take
// the two in the opposite order.
type timeouts struct {
	mu       host.Mutex // comes after that of a conn
	channels []*channel
	running  bool
}

// watchTimeouts makes sure that the timeout task watches the channel. Call it for every delivery that needs an
// acknowledgement. c.mu is held.
func (ch *channel) watchTimeouts(from *source) {
	if from.timeout == 0 {
		return
	}
	if ch.watched {
		ch.window.shortestTimeout = min(ch.window.shortestTimeout, from.timeout)
		return
	}
	ch.watched, ch.window.shortestTimeout = true, from.timeout
	s := ch.c.s
	s.timeouts.mu.Lock()
	defer s.timeouts.mu.Unlock()
	s.timeouts.channels = append(s.timeouts.channels, ch)
	if !s.timeouts.running {
		s.timeouts.running = true
		s.h.Go(s.root(), "broker.amqp.timeout", func(sc *host.Scope) {
			for more := true; more && s.h.Sleep(sc, timeoutTick) == nil; {
				more = s.timeouts.tick()
			}
		})
	}
}

// tick reports whether the task must go on.
func (t *timeouts) tick() bool {
	t.mu.Lock()
	channels := t.channels
	t.channels = nil
	t.mu.Unlock()
	channels = slices.DeleteFunc(channels, (*channel).age)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.channels = append(channels, t.channels...)
	t.running = len(t.channels) > 0
	return t.running
}

func (ch *channel) age() (idle bool) {
	ch.c.mu.Lock()
	defer ch.c.mu.Unlock()
	if passed := ch.window.age(); passed > 0 {
		ch.timeOut(passed)
	}
	ch.watched = ch.window.open > 0
	return !ch.watched
}

// timeOut closes the channel and requeues its messages. The reading task does the rest at the channel's next frame,
// which a client that hangs never sends. c.mu is held.
func (ch *channel) timeOut(timeout time.Duration) {
	for _, tag := range slices.Sorted(maps.Keys(ch.consumers)) {
		ch.consumers[tag].stop()
	}
	ch.window.rollBack()
	ch.settle(ch.window.list, undecided, requeued)
	ch.timedOut.Store(true)
	ch.endConfirms()
	why := precondition("delivery acknowledgement on channel %d timed out after %v", ch.id, timeout)
	ch.c.out.send(ch.id, refusal(why).Close(wire.ChannelClose, 0))
	ch.c.out.muted[ch.id] = true
	ch.c.Counters.Errors.Add(1)
}
