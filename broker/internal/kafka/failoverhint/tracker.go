package failoverhint

import (
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

const (
	// Lifetime is how long after the fence a hint may still be given. By then, default clients have timed out.
	Lifetime = time.Minute
	// lossMemory is how long a loss is remembered. Java keeps its idle bootstrap connection for 9 minutes, even to a
	// machine that has disappeared, and would use it to bootstrap again.
	lossMemory = 10 * time.Minute
	// IdleAfter is how long a connection has had no request when it counts as Idle.
	IdleAfter = time.Second
	// leaderWaitMax is how long hints wait for the new leaders. A client that is told earlier polls for them with a
	// backoff, but one partition that stays offline must not hold up the hints for all others.
	leaderWaitMax = 3 * time.Second
	// roundInterval is the least time between two rounds of hints. Brokers that are lost meanwhile share the next round.
	roundInterval = 2 * time.Second
)

// Failover is the loss of one or more brokers. It never changes: a further loss makes a new one.
type Failover struct {
	// Lost has every loss within lossMemory, oldest first. Some connections may not have had their hint of the one before.
	Lost     []Loss
	FencedAt host.Time // of the latest loss
}

// Loss is a broker that was fenced.
type Loss struct {
	Broker int32
	At     host.Time
}

// Current reports whether f's hints may still be given. f may be nil.
func (f *Failover) Current(now host.Time) bool { return f != nil && now < f.FencedAt.Add(Lifetime) }

// Includes reports whether a broker is among the lost ones.
func (f *Failover) Includes(broker int32) bool {
	return slices.ContainsFunc(f.Lost, func(l Loss) bool { return l.Broker == broker })
}

// Tracker follows the brokers in the metadata, and begins at most one round of hints for each failover. The zero
// Tracker has seen no broker.
type Tracker struct {
	live      []int32
	latest    *Failover
	pending   bool      // latest has had no round yet
	waitUntil host.Time // when the pending round stops waiting for the new leaders
	notBefore host.Time // the earliest time of the next round
}

// Observe notes the brokers of the current metadata, and returns the latest failover, or nil if there has been none. A
// broker that deregistered is not lost: it has closed its connections.
func (t *Tracker) Observe(now host.Time, brokers []metadata.Broker) *Failover {
	var live []int32
	for i := range brokers {
		b := &brokers[i]
		if b.Live {
			live = append(live, b.ID)
		} else if !b.Deregistered && slices.Contains(t.live, b.ID) {
			t.lose(now, b.ID)
		}
	}
	t.live = live
	return t.latest
}

func (t *Tracker) lose(now host.Time, broker int32) {
	var lost []Loss
	if t.latest != nil {
		lost = slices.DeleteFunc(slices.Clone(t.latest.Lost), func(l Loss) bool {
			return l.Broker == broker || now >= l.At.Add(lossMemory)
		})
	}
	t.latest = &Failover{Lost: append(lost, Loss{Broker: broker, At: now}), FencedAt: now}
	if !t.pending { // otherwise a series of losses would put the round off for ever
		t.pending = true
		t.waitUntil = now.Add(leaderWaitMax)
	}
}

// Pending reports whether the latest failover still needs its round.
func (t *Tracker) Pending() bool { return t.pending }

// BeginRound reports whether the pending round begins now. If not, it returns when to ask again at the latest. led
// says whether the partitions of the lost brokers have new leaders.
func (t *Tracker) BeginRound(now host.Time, led bool) (begins bool, retryAt host.Time) {
	if !t.pending {
		return false, 0
	}
	due := t.notBefore
	if !led {
		due = max(due, t.waitUntil)
	}
	if now < due {
		return false, due
	}
	t.pending = false
	t.notBefore = now.Add(roundInterval)
	return true, 0
}
