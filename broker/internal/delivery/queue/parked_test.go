package queue

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// parkingModel knows which records are dead, and why. The others are delivered as soon as they are published.
type parkingModel struct {
	policy  Policy
	log     []Record
	d       *Dispatcher
	stored  Ledger
	now     int64
	dead    map[int64]Reason
	reached map[int64][]Target
	moving  []int64
}

func (m *parkingModel) scan(t *rapid.T, s *Scan) []Entry {
	s.Policy = m.policy
	s.End = int64(len(m.log))
	found, moves := scanAll(m.d, s, func(n int64) Record { return m.log[n] }, m.now)
	for _, move := range moves {
		require.Contains(t, m.dead, move.Offset)
		require.Equal(t, m.dead[move.Offset], move.Reason)
		reached, parked := m.d.Reached(move.Offset)
		require.True(t, parked)
		require.Equal(t, m.reached[move.Offset], reached)
		m.moving = append(m.moving, move.Offset)
	}
	return found
}

// publish appends expired records, and a live one that a consumer must get at once and then gives up.
func (m *parkingModel) publish(t *rapid.T) {
	size := rapid.SampledFrom([]int{1, attemptBytesMax / 4}).Draw(t, "size")
	for i := range rapid.Int64Range(0, 20).Draw(t, "expired") {
		m.dead[int64(len(m.log))] = Expired
		m.log = append(m.log, Record{Size: size, Weight: i, Expires: 1})
	}
	live := int64(len(m.log))
	m.log = append(m.log, Record{Weight: 3})
	require.Equal(t, []int64{live}, offsetsOf(m.scan(t, &Scan{Mode: Take, Max: 9, LeaseMs: 1000})))
	if rapid.Bool().Draw(t, "rejects") {
		m.dead[live] = Refused
		require.NoError(t, m.d.Reject(live, 1, true, m.now))
	} else {
		m.dead[live] = Exhausted
		require.NoError(t, m.d.Hide(live, 1, 0, Rules{}, m.now))
	}
	m.scan(t, &Scan{Mode: Tidy})
}

func (m *parkingModel) endMoves(t *rapid.T, durable func() bool) {
	for _, offset := range m.moving {
		moved := durable()
		if moved {
			delete(m.dead, offset)
		} else {
			m.reached[offset] = []Target{{byte(offset / 4)}}
			m.d.NoteAttempt(offset, m.reached[offset], true)
		}
		m.d.Moved(offset, moved, m.now)
	}
	m.moving = nil
	m.now += retryPauseMaxMs
	m.scan(t, &Scan{Mode: Tidy})
}

func (m *parkingModel) reload(*rapid.T) {
	storeChanges(m.d, &m.stored, true)
	m.d = NewDispatcher(m.stored.Clone())
	m.moving = nil
	clear(m.reached)
}

// admit requires that the dead records take exactly their weight of the limit.
func (m *parkingModel) admit(t *rapid.T) {
	if m.policy.Length == nil {
		return
	}
	room := m.policy.Length.Bytes
	for offset := range m.dead {
		room -= m.log[offset].Weight
	}
	m.now += admissionMs
	s := &Scan{}
	for tries := 0; len(s.Admitted) == 0 && tries <= len(m.dead); tries++ {
		s = &Scan{Mode: Tidy, Admit: []int64{room + 1, room}}
		m.scan(t, s)
	}
	require.Equal(t, []bool{false, true}, s.Admitted)
}

func TestParkedRecordsStayUntilTheyHaveMovedAndHoldNobodyUp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := &parkingModel{
			policy: Policy{Parks: true, MoveExpired: true, MaxCount: 1}, d: NewDispatcher(Ledger{}), now: testNow,
			dead: map[int64]Reason{}, reached: map[int64][]Target{},
		}
		if rapid.Bool().Draw(t, "limited") {
			m.policy.Length = &Length{Records: -1, Bytes: 1 << 20}
		}
		t.Repeat(map[string]func(*rapid.T){
			"publish": m.publish, "reload": m.reload, "admit": m.admit,
			"move":  func(t *rapid.T) { m.endMoves(t, func() bool { return rapid.Bool().Draw(t, "durable") }) },
			"purge": func(*rapid.T) { m.d.PurgeUnleased(int64(len(m.log)), m.now) },
			"withdraw": func(*rapid.T) {
				if offsets := slices.Sorted(maps.Keys(m.dead)); len(offsets) > 0 {
					m.d.Withdraw(offsets[0])
					delete(m.dead, offsets[0])
				}
			},
			"": func(t *rapid.T) {
				visible, inFlight, delayed := m.d.Count()
				require.Equal(t, []int64{0, 0, 0, int64(len(m.dead))}, []int64{visible, inFlight, delayed, m.d.Parked()})
			},
		})
		for range len(m.dead) + 4 {
			m.endMoves(t, func() bool { return true })
		}
		require.Empty(t, m.dead)
		require.Zero(t, m.d.parked.memory())
	})
}
