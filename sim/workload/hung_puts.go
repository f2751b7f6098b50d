package workload

import (
	"strings"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// hungPutsMax bounds the PUTs that hang in one run, so that its clients still get their work done.
const hungPutsMax = 8

// DrawHungPuts decides whether, and how often, PUTs of object WALs hang.
func (s *Settings) DrawHungPuts(seed uint64) {
	s.HungPuts = pick(stream(seed, "hung puts", 0), 0, 20, 50)
}

// hangPuts wraps onCall. A hung PUT lands seconds later, often after its key was trimmed, and half of the hedges are
// rejected as concurrent writes.
func (c *Crowd) hangPuts(onCall func(sim.Call)) func(sim.Call) {
	rng, hung, rejected := stream(c.plan.Seed, "hung puts", 1), 0, 0
	return func(call sim.Call) {
		if onCall != nil {
			onCall(call)
		}
		working := c.began != 0 && call.At < c.began.Add(c.settings.Duration) && !c.isCalm()
		if call.Op != sim.OpStorePut || !strings.HasPrefix(call.Target, "wal/") || !working {
			return
		}
		step := fault.Step{At: c.w.Now(), Nth: 1, Target: storeSide, Arg: rng.Uint64()}
		hedge := call.Task == objectstore.HedgeTask
		switch {
		case hedge && rejected < hung && rng.IntN(2) == 0:
			rejected++
			step.Kind = fault.StoreConflict
			c.w.Inject(step)
		case !hedge && hung < hungPutsMax && rng.IntN(c.settings.HungPuts) == 0:
			hung++
			step.Kind, step.For = fault.StoreSlow, between(rng, time.Second, 10*time.Second)
			c.w.Inject(step)
		}
	}
}
