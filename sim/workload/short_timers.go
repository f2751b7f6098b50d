package workload

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/sim/check"
)

// workTimer and the name of a timer count in Result.Work how often that has fired.
const workTimer = "expiries of the timer "

// quickWaits bound something that is over within a network hop or a store request, so they fire only if they are
// drawn shorter still.
var quickWaits = []longtimer.Timer{
	longtimer.SnapshotTransfer, longtimer.Yield, longtimer.VolumeDelete, longtimer.ReadQueue, longtimer.CacheLoad,
	longtimer.ResponseMemory, longtimer.RouteFirstRequest, longtimer.RouteWrite, longtimer.MQTTBody, longtimer.MQTTStall,
	longtimer.AMQPWrite, longtimer.LongStart,
}

// DrawShortTimers shortens a third of the server's long timers in half of the runs, until the faults are healed. It
// follows the draw of an outage, which must be ridden out with the real lengths.
func (s *Settings) DrawShortTimers(seed uint64) {
	if stream(seed, "short timers", 0).IntN(2) == 0 || s.Outage.Length > 0 {
		return
	}
	s.ShortTimers = map[string]time.Duration{}
	for _, t := range longtimer.All() {
		rng := stream(seed, "timer "+string(t), 0) // so that a new timer changes no other
		shortest := 200 * time.Millisecond
		if slices.Contains(quickWaits, t) {
			shortest = pick(rng, 50*time.Microsecond, 5*time.Millisecond)
		}
		if rng.IntN(3) == 0 {
			s.ShortTimers[string(t)] = between(rng, shortest, 6*time.Second)
		}
	}
}

func validateShortTimers(timers map[string]time.Duration) error {
	for _, name := range slices.Sorted(maps.Keys(timers)) {
		if !slices.Contains(longtimer.All(), longtimer.Timer(name)) || timers[name] <= 0 {
			return fmt.Errorf("short_timers_ns: %q needs a positive length, and must be one of %q", name, longtimer.All())
		}
	}
	return nil
}

// UnfiredTimers lists the server's long timers that never fired in the runs that did this work.
func UnfiredTimers(work check.Work) (names []string) {
	for _, t := range longtimer.All() {
		if work[workTimer+string(t)] == 0 {
			names = append(names, string(t))
		}
	}
	return names
}
