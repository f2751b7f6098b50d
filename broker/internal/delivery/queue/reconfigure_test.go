package queue

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// scanThree runs a Scan over three records of 10 bytes. As on a leader, they weigh only under a limit in bytes.
func scanThree(d *Dispatcher, mode Mode, p Policy, admit ...int64) *Scan {
	r := Record{Size: 10}
	if p.Length.measure() == byWeight {
		r.Weight = 10
	}
	s := &Scan{Policy: p, Mode: mode, End: 3, Max: 1, MaxBytes: 100, LeaseMs: 1000, Admit: admit}
	d.Advance(s, func(int64) (Record, bool) { return r, true }, 1000)
	return s
}

func rejectFirstOfThree(t *testing.T) *Dispatcher {
	d := NewDispatcher(Ledger{})
	scanThree(d, Take, Policy{})
	require.NoError(t, d.Reject(0, 1, true, 1000))
	return d
}

func TestAQueueThatNoLongerRefusesAdmitsThoseWhoStillAsk(t *testing.T) {
	full := &Length{Records: 3, Bytes: -1}
	for _, later := range []Policy{{}, {Length: full, DropHead: true}} {
		d := NewDispatcher(Ledger{})
		assert.Equal(t, []bool{false}, scanThree(d, Tidy, Policy{Length: full}, 1).Admitted)
		assert.Equal(t, []bool{true, true}, scanThree(d, Tidy, later, 1, 1).Admitted)
	}
}

func TestARejectedRecordDoesNotReturnWhenItsExchangeIsRemoved(t *testing.T) {
	s := scanThree(rejectFirstOfThree(t), Take, Policy{DropDead: true})
	require.Len(t, s.Found, 1)
	assert.EqualValues(t, 1, s.Found[0].Start)
	assert.Empty(t, s.Moves)
}

func TestANewLimitInBytesWeighsParkedRecords(t *testing.T) {
	d := rejectFirstOfThree(t)
	p := Policy{MaxCount: Rejected, MoveExpired: true, Parks: true}
	require.Len(t, scanThree(d, Tidy, p).Moves, 1)
	p.Length = &Length{Records: -1, Bytes: 30}
	assert.Equal(t, []bool{false}, scanThree(d, Tidy, p, 10).Admitted)
	d.Moved(0, true, 1000)
	assert.Equal(t, []bool{true}, scanThree(d, Tidy, p, 10).Admitted)
}
