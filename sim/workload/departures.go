package workload

import (
	"math/rand/v2"
	"time"
)

// A client that goes on repairs much of what a fault has left: its next transaction ends the last one, and its next
// batch takes the place of a lost one. So some clients leave for good, and weir must clean up after them alone.

// DrawDepartures has one in three of the producers and members leave, in half of the runs. The first client of each
// role stays. It follows the draw of the clients and of the calm periods.
func (s *Settings) DrawDepartures(seed uint64) {
	rng := stream(seed, "departures", 0)
	if rng.IntN(2) == 0 {
		return
	}
	for _, role := range []Role{RoleExactly, RoleMember, RoleTransactor, RoleTransformer} {
		for i, c := range s.clientsIn(role) {
			if i > 0 && rng.IntN(3) == 0 {
				c.LeavesAt = s.drawDeparture(rng)
			}
		}
	}
}

// drawDeparture returns a time well before the end of a storm. A departure would be a fault in a calm period, and a
// producer that is behind when its storm ends skips the transaction that it was to abandon.
func (s *Settings) drawDeparture(rng *rand.Rand) time.Duration {
	const margin = 4 * time.Second
	at := s.Duration - time.Duration(rng.Int64N(int64(s.Duration*2/3)))
	for _, calm := range s.Calms {
		if calm.At-margin < at && at < calm.End() {
			return calm.At - margin
		}
	}
	return at
}

// depart returns the operations of a client that leaves after the last of them.
func depart(ops []Op) []Op {
	if last := len(ops) - 1; last >= 0 && ops[last].Kind == OpTransact {
		ops[last].Ending = EndCrash
	}
	return ops
}
