package amqp

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirmq/weir/broker/internal/queueing/bus"
	"github.com/weirmq/weir/host"
	wire "github.com/weirmq/weir/internal/amqpwire"
)

const (
	timeoutArgument  = "x-consumer-timeout" // of a queue or a consumer
	timeoutAttribute = "amqp.consumerTimeout"
	// timeoutTick is the unit in which deliveries age. A broker that stands still counts none against its clients.
	timeoutTick  = time.Second
	watcherBytes = 8 << 10 // the stack of the task
)

func isTimeout(ms int64) bool { return ms > 0 && ms <= ttlMax }

func timeoutOf(info *bus.Info) time.Duration {
	ms, _ := strconv.ParseInt(info.Attributes[timeoutAttribute], 10, 64) // most queues have none
	return time.Duration(ms) * time.Millisecond
}

// age counts a timeoutTick. It returns a timeout that has passed, or 0, and whether any delivery has a timeout.
func (w *window) age() (passed time.Duration, timed bool) {
	for _, u := range w.list {
		if u.from != nil && u.from.timeout > 0 {
			timed = true
			if time.Duration(w.tick-u.tick)*timeoutTick >= u.from.timeout {
				passed = u.from.timeout
			}
		}
	}
	w.tick++
	return passed, timed
}

// watchTimeouts accompanies a delivery. c.mu is held.
func (ch *channel) watchTimeouts(from *source) {
	if from.timeout == 0 || ch.watched {
		return
	}
	c := ch.c
	ch.watched = true
	c.s.h.Go(c.Scope, "broker.amqp.timeout", func(sc *host.Scope) {
		c.deliveries.Add(watcherBytes)
		defer c.deliveries.Add(-watcherBytes)
		for watched := true; watched && c.s.h.Sleep(sc, timeoutTick) == nil; {
			c.locked(func() {
				var passed time.Duration
				passed, watched = ch.window.age()
				ch.watched = watched
				if passed > 0 {
					ch.timeOut(passed)
				}
			})
		}
	})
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
	ch.reportOutcomes()
	why := precondition("delivery acknowledgement on channel %d timed out after %v", ch.id, timeout)
	ch.c.out.send(ch.id, refusal(why).Close(wire.ChannelClose, 0))
	ch.c.out.muted[ch.id] = true
	ch.c.Counters.Errors.Add(1)
}
