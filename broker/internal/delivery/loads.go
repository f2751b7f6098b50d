package delivery

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// loadMemory is how long an owner remembers a load at least. A request is in flight for far less.
const loadMemory = time.Minute

// loadKey names the loads that one leader makes of one partition for one group.
type loadKey struct {
	Key
	group       string
	queue       bool
	leaderEpoch int32
}

// recentLoads finds a load that has timed out and arrives after its retry. It would take a new state epoch, and so
// fence the very leader that sent it (rule 66). The zero value is ready.
//
// The leader numbers its attempts, and the state's owner remembers the highest number that it has seen from each. Two
// maps take turns, so that an entry lasts at least loadMemory without a timestamp of its own. The mutex of the state
// partition's runtime guards it.
type recentLoads struct {
	current, previous map[loadKey]uint64
	rotateAt          host.Time
}

// admit records the number of an attempt, and reports false if a later attempt has arrived before it. 0 stands for a
// load without a number, which is always admitted.
func (l *recentLoads) admit(key loadKey, attempt uint64, now host.Time) bool {
	if attempt == 0 {
		return true
	}
	l.rotate(now)
	if attempt < max(l.current[key], l.previous[key]) {
		return false
	}
	l.current[key] = attempt
	return true
}

// rotate forgets the older half of the loads once every loadMemory.
func (l *recentLoads) rotate(now host.Time) {
	if now < l.rotateAt {
		return
	}
	l.previous = l.current
	l.current = map[loadKey]uint64{}
	l.rotateAt = now.Add(loadMemory)
}

// forgetOldLoads frees the entries that a burst of loads has left behind. Without it, only the next load would.
func (p *statePartition) forgetOldLoads() {
	_ = p.Do(func() { p.loads.rotate(p.s.h.Now()) }) // a partition that has closed is freed whole
}

func (c *Command) loads(e *Entry) bool { return c.Kind == KindUpdate && e.StateEpoch == 0 }

// numberLoads gives the loads of a command new attempt numbers. Call it before each attempt to send the command.
func (s *Service) numberLoads(c *Command) {
	for i := range c.Entries {
		if e := &c.Entries[i]; c.loads(e) {
			e.Sequence = s.loadAttempts.Add(1)
		}
	}
}

// loadAttempt is a load that has reached the owner.
type loadAttempt struct {
	key    loadKey
	number uint64
}

// takeLoadAttempts removes the numbers from a command's loads, because the log does not store them.
func (c *Command) takeLoadAttempts() (attempts []loadAttempt) {
	for i := range c.Entries {
		if e := &c.Entries[i]; c.loads(e) && e.Sequence != 0 {
			key := loadKey{Key: e.Key, group: c.Group, leaderEpoch: e.LeaderEpoch}
			attempts = append(attempts, loadAttempt{key, e.Sequence})
			e.Sequence = 0
		}
	}
	return attempts
}

// takeLoadAttempt is takeLoadAttempts for a queue. The number is 0 unless c is a numbered load.
func (c *queueCommand) takeLoadAttempt() loadAttempt {
	if c.kind != kindQueueLoad {
		return loadAttempt{}
	}
	key := loadKey{Key{Topic: c.group.Topic, Partition: c.partition}, c.group.Name, true, c.leaderEpoch}
	attempt := loadAttempt{key, c.sequence}
	c.sequence = 0
	return attempt
}

// overtaken records the attempts, and reports whether a retry has arrived before any of them. The runtime's mutex is
// held.
func (p *statePartition) overtaken(attempts ...loadAttempt) bool {
	now := p.s.h.Now()
	for _, a := range attempts {
		if !p.loads.admit(a.key, a.number, now) {
			return true
		}
	}
	return false
}
