package workload

import (
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
)

// DrawStoreContent gives a third of the runs a store that ignores checksums. In half of the runs whose faults strike at
// rates, the store also reports success for objects that it alters.
func (s *Settings) DrawStoreContent(seed uint64) {
	rng := stream(seed, "store content", 0)
	s.Store.IgnoresChecksums = rng.IntN(3) == 0
	if s.Rates != nil && rng.IntN(2) == 0 {
		s.Rates = append(s.Rates, FaultRate{fault.StoreAltered, pick[sim.Rate](rng, 10_000, 100_000, 300_000)})
	}
}
