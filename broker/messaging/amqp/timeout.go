package amqp

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"

	wire "github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/host"
)

// This file enforces RabbitMQ's consumer timeout: if a client leaves a delivery unacknowledged for too long, the broker
// closes its channel and requeues the messages. A channel's unacknowledged deliveries are its window (see ledger.go).
// Each delivery notes the window's tick count, and its age is the number of ticks since then.

const (
	timeoutArgument  = "x-consumer-timeout"   // an argument of queue.declare or basic.consume, in milliseconds
	timeoutAttribute = "amqp.consumerTimeout" // where a queue stores that argument
	defaultTimeout   = 30 * time.Minute       // RabbitMQ's consumer_timeout
	// timeoutTick is the unit in which deliveries age. Age is counted in ticks and not read from the clock, so that time
	// during which the broker itself is paused does not count against its clients.
	timeoutTick = time.Second
)

func isTimeout(ms int64) bool { return ms > 0 && ms <= ttlMax }

// timeoutOf returns the x-consumer-timeout with which a queue was declared, or 0 if it has none.
func timeoutOf(info *bus.Info) time.Duration {
	ms, _ := strconv.ParseInt(info.Attributes[timeoutAttribute], 10, 64) // most queues have none
	return time.Duration(ms) * time.Millisecond
}

// timeoutChoices are what the timeout of a source is chosen from, besides the policies of its queue. The first that is
// not 0 counts.
type timeoutChoices struct {
	consumer, queue, broker time.Duration
	policyVersion           uint64 // that source.timeout reflects; 0 stands for no policies
}

// setTimeout gives a source the timeout that it has without policies. The broker's applies only to a queue with the
// attribute queuedef.AMQPTimed. Its setting is 0 for defaultTimeout, and negative for no timeout.
func (s *Server) setTimeout(from *source, info *bus.Info) {
	t := &from.timeouts
	t.queue = timeoutOf(info)
	if info.Attributes[queuedef.AMQPTimed] != "" {
		t.broker = max(0, cmp.Or(s.listeners.AMQPConsumerTimeout, defaultTimeout))
	}
	from.timeout = cmp.Or(t.consumer, t.queue, t.broker)
}

// reviewTimeout applies the current policies to a source that has deliveries in the window. c.mu is held.
func (ch *channel) reviewTimeout(from *source) {
	queues := ch.c.s.deps.Bus
	t := &from.timeouts
	if version := queues.PolicyVersion(); version != t.policyVersion {
		// One task ages the channels of all tenants, and must not wait for the patterns of one.
		if !queues.PoliciesApplied(from.queue) {
			ch.window.policyVersion = 0 // the next tick tries again
			return
		}
		t.policyVersion = version
		from.timeout = cmp.Or(t.consumer, queues.PoliciesOf(from.queue).ConsumerTimeout(t.queue), t.broker)
	}
	if from.timeout > 0 {
		ch.window.shortestTimeout = min(ch.window.shortestTimeout, from.timeout)
	}
}

// reviewTimeouts lets a change of the policies apply to the deliveries that are unacknowledged, and reports whether
// it does. c.mu is held.
func (ch *channel) reviewTimeouts() bool {
	version := ch.c.s.deps.Bus.PolicyVersion()
	if version == ch.window.policyVersion {
		return true
	}
	ch.window.policyVersion = version
	for _, u := range ch.window.list {
		if u.from != nil {
			ch.reviewTimeout(u.from)
		}
	}
	return ch.window.policyVersion == version
}

// age makes the window's deliveries one timeoutTick older. If one of them is overdue, age returns the timeout that it
// has exceeded, and otherwise 0.
func (w *window) age() (passed time.Duration) {
	for _, u := range w.list {
		waited := time.Duration(w.tick-u.tick) * timeoutTick
		if waited < w.shortestTimeout { // the later deliveries are younger, so none of them is overdue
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
// acknowledgement, because a policy can give it a timeout later. c.mu is held.
func (ch *channel) watchTimeouts(from *source) {
	if ch.watched {
		ch.reviewTimeout(from)
		return
	}
	ch.watched = true
	ch.window.shortestTimeout = math.MaxInt64
	ch.reviewTimeout(from)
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

// tick ages all watched channels, and reports whether any is still watched. If none is, the task must end.
func (t *timeouts) tick() bool {
	t.mu.Lock()
	channels := t.channels
	t.channels = nil
	t.mu.Unlock()
	// The predicate does the work: age closes a channel that is overdue. It takes c.mu, so t.mu must not be held here.
	channels = slices.DeleteFunc(channels, (*channel).age)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.channels = append(channels, t.channels...) // keeps the channels that were added meanwhile
	t.running = len(t.channels) > 0
	return t.running
}

// age ages the channel's deliveries by one tick, and closes the channel if one is overdue. It reports whether the
// channel has no unacknowledged delivery left, and so needs no more watching.
func (ch *channel) age() (idle bool) {
	ch.c.mu.Lock()
	defer ch.c.mu.Unlock()
	if !ch.reviewTimeouts() { // the new policies may allow more time
		return false
	}
	if passed := ch.window.age(); passed > 0 {
		ch.timeOut(passed)
	}
	ch.watched = ch.window.open > 0
	return !ch.watched
}

// timeOut stops the channel's consumers, requeues its messages and sends channel.close. It does not leave that to the
// reading task, because a client that hangs sends no further frame. If a frame does arrive on the channel, the reading
// task cleans up the rest. c.mu is held.
func (ch *channel) timeOut(timeout time.Duration) {
	for _, tag := range slices.Sorted(maps.Keys(ch.consumers)) {
		ch.consumers[tag].stop()
	}
	// Drop the verdicts of an open transaction, so that those deliveries are requeued too.
	ch.window.rollBack()
	ch.settle(ch.window.list, undecided, requeued)
	ch.timedOut.Store(true)
	ch.endConfirms()
	why := precondition("delivery acknowledgement on channel %d timed out. Timeout value used: %d ms",
		ch.id, timeout.Milliseconds())
	ch.c.out.send(ch.id, refusal(why).Close(wire.ChannelClose, 0))
	ch.c.out.muted[ch.id] = true
	ch.c.Counters.Errors.Add(1)
}
