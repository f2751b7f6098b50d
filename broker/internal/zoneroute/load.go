package zoneroute

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	loadPeriod = 10 * time.Second
	// lightAfter is how long the traffic has to stay low. Each change between light and busy makes some clients
	// reconnect, so a load near the threshold must not cause many.
	lightAfter = 10 * time.Minute
)

// load decides whether this broker's traffic with the clients of other zones is light, which means too little for
// relay objects. A broker begins as light. Only the task "zoneroute.publish" uses it.
type load struct {
	minRate   int64 // of zone.Pace
	sampledAt host.Time
	bytes     int64 // the total at sampledAt
	busyUntil host.Time
}

// sample calls total, which returns all bytes so far, once in each loadPeriod.
func (l *load) sample(now host.Time, total func() int64) {
	elapsed := now.Sub(l.sampledAt)
	if elapsed < loadPeriod || l.minRate == 0 {
		return
	}
	bytes := total()
	rate := float64(bytes-l.bytes) / elapsed.Seconds()
	// An entry relays for two targets in three zones, so it can reach the minimum when each of them has half.
	if 2*rate >= float64(l.minRate) {
		l.busyUntil = now.Add(lightAfter)
	}
	l.sampledAt = now
	l.bytes = bytes
}

// isLight is never true for a broker that always relays.
func (l *load) isLight(now host.Time) bool { return l.minRate > 0 && now >= l.busyUntil }
