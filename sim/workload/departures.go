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

func (s *Settings) drawDeparture(rng *rand.Rand) time.Duration {
	at := s.Duration - time.Duration(rng.Int64N(int64(s.Duration*2/3)))
	if calm, isCalm := s.calmAt(at); isCalm { // it would be a fault there
		return calm.At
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
