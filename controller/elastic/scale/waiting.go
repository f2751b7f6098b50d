package scale

import (
	"slices"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
)

// waitingSince has, for each launch that waits for a machine, when this leader first saw it, on the roster's clock.
type waitingSince map[string]time.Duration

// admit returns the pools with each such launch as a starting instance for one lead time, and as refused afterwards.
// Its machine may be booting. A fallback in that time would boot a second one, and cancelling the launch stops neither.
func (w *waitingSince) admit(pools []fleet.Pool, r *roster) []fleet.Pool {
	before := *w
	*w = waitingSince{}
	pools = slices.Clone(pools)
	for i := range pools {
		pool := &pools[i]
		overdue := false
		for _, id := range pool.Waiting {
			since, seen := before[id]
			if !seen {
				since = r.clock
			}
			(*w)[id] = since
			if r.clock-since >= r.lead {
				overdue = true
				continue
			}
			pool.Instances = append(slices.Clip(pool.Instances), fleet.Instance{ID: id})
		}
		if len(pool.Waiting) > 0 && !overdue {
			pool.Refused = ""
		}
	}
	return pools
}
