package queue

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestADepartingQueueDeliversWhatIsBehindItsDeadLetters(t *testing.T) {
	const now = 1000
	for _, c := range []struct {
		name   string
		policy Policy
		size   int
		want   []int64
	}{
		{"in order", Policy{}, 1, []int64{2, 3}},
		{"with priorities", Policy{Prioritized: true}, 1, []int64{2, 3}},
		{"but not of their keys", Policy{FIFO: true}, 1, []int64{2}},
		{"unless they are more than could move", Policy{}, movingBytesMin, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			log := func(offset int64) Record {
				r := Record{Size: c.size, Key: uint64(offset % 3)}
				if offset == 1 {
					r.Expires = now - 1
				}
				return r
			}
			var ledger Ledger
			ledger.Apply(Entry{one(0), Lease{Count: Rejected}})
			d := NewDispatcher(ledger)
			c.policy.MaxCount = Rejected
			c.policy.MoveExpired = true
			scan := Scan{Policy: c.policy, End: 4, Max: 4, MaxBytes: 1 << 30, LeaseMs: now, Departing: true}
			found, moves := scanAll(d, &scan, log, now)
			var offsets []int64
			for _, e := range found {
				offsets = append(offsets, e.Start)
			}
			assert.Equal(t, c.want, offsets)
			assert.Empty(t, moves)

			var stored Ledger
			stored.Apply(Entry{one(0), Lease{Count: Rejected}})
			storeChanges(d, &stored, true)
			scan = Scan{Policy: c.policy, Mode: Look, End: 4, Max: 4}
			scan.MovingBytes = 1 << 30
			_, moves = scanAll(NewDispatcher(stored), &scan, log, now)
			assert.Equal(t, []Move{{0, Refused}, {1, Expired}}, moves, "the next leader moves them")
		})
	}
}
