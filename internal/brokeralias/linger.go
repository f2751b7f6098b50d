package brokeralias

import "time"

// lingerMin is about the time of a PUT, which takes that long even without a budget.
const lingerMin = 50 * time.Millisecond

// Linger returns the linger.ms for a producer with aliases, which is the time between two PUTs. A WAL without a budget
// has a putsPerSecond of 0.
//
// An idempotent librdkafka sends no more to a partition while five of its records are unacknowledged. If the next
// records have lingered by then, the thread of their alias spins until the acknowledgement, and all those threads
// together can take every processor of the client.
func Linger(putsPerSecond float64) time.Duration {
	if putsPerSecond <= 0 {
		return lingerMin
	}
	return max(lingerMin, time.Duration(float64(time.Second)/putsPerSecond).Round(time.Millisecond))
}
