package queue

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestALedgerEqualsAnArrayOfLeases(t *testing.T) {
	const size = 24
	rapid.Check(t, func(t *rapid.T) {
		var l Ledger
		var model [size]Lease
		for range 40 {
			start := rapid.Int64Range(0, size-1).Draw(t, "start")
			change := Entry{Range{start, rapid.Int64Range(start+1, min(start+6, size)).Draw(t, "end")}, Lease{
				Count: rapid.Int32Range(Purged, 2).Draw(t, "count"), Until: rapid.Int64Range(0, 1).Draw(t, "until"),
			}}
			l.Apply(change)
			require.True(t, l.Valid())
			remaining := int64(0)
			for offset := range int64(size) {
				if change.Start <= offset && offset < change.End {
					model[offset] = change.Lease
				}
				lease, open := l.lease(offset)
				require.Equal(t, model[offset].Count >= 0, open)
				if open {
					require.Equal(t, model[offset], lease)
					remaining++
				}
			}
			require.Equal(t, remaining, l.Progress().Remaining(size))
			for i := 1; i < len(l.Open); i++ {
				require.False(t, l.Open[i-1].End == l.Open[i].Start && l.Open[i-1].Lease == l.Open[i].Lease, "unmerged")
			}
		}
	})
}

// scanAll runs a Scan over a log of which it sees one record at a time.
func scanAll(d *Dispatcher, s *Scan, log func(int64) Record, now int64) (found []Entry, moves []Move) {
	for loaded, more := int64(-1), true; more; {
		loaded, more = d.Advance(s, func(offset int64) (Record, bool) { return log(offset), offset == loaded }, now)
		found, moves = append(found, s.Found...), append(moves, s.Moves...)
	}
	return found, moves
}

// dispatcherModel is what the consumers of a Dispatcher know.
type dispatcherModel struct {
	policy  Policy
	log     []Record
	d       *Dispatcher
	stored  Ledger
	now     int64
	counts  []int32
	leased  []int64 // until when
	gone    []bool  // accepted or moved
	history []Entry
}

func (m *dispatcherModel) store() {
	for _, change := range m.d.TakeChanges() {
		m.stored.Apply(change)
	}
}

func (m *dispatcherModel) receive(t *rapid.T, limit int, leaseMs int64) int {
	s := &Scan{Policy: m.policy, End: int64(len(m.log)), Max: limit, LeaseMs: leaseMs}
	found, moves := scanAll(m.d, s, func(offset int64) Record { return m.log[offset] }, m.now)
	require.LessOrEqual(t, len(found), limit)
	for _, move := range moves {
		require.Equal(t, m.policy.MaxCount, m.counts[move.Offset])
		require.LessOrEqual(t, m.leased[move.Offset], m.now)
		m.d.Moved(move.Offset, true, m.now)
		m.gone[move.Offset] = true
	}
	for _, e := range found {
		r := m.log[e.Start]
		require.False(t, m.gone[e.Start] || r.Gap > 0 || r.Due > m.now || m.leased[e.Start] > m.now, "offset %d", e.Start)
		require.Equal(t, m.counts[e.Start]+1, e.Count)
		for other, o := range m.log {
			with := slices.ContainsFunc(found, func(e Entry) bool { return e.Start == int64(other) })
			if m.policy.FIFO && o.Key == r.Key && !o.Unkeyed && !r.Unkeyed && o.Gap == 0 && !m.gone[other] && !with {
				require.True(t, int64(other) > e.Start && m.leased[other] <= m.now, "%d overtakes %d", e.Start, other)
			}
		}
	}
	for _, e := range found {
		m.counts[e.Start], m.leased[e.Start] = e.Count, m.now+leaseMs
	}
	m.history = append(m.history, found...)
	m.store()
	return len(found) + len(moves)
}

func (m *dispatcherModel) settle(t *rapid.T) {
	if len(m.history) == 0 {
		return
	}
	e := rapid.SampledFrom(m.history).Draw(t, "receipt")
	ms := rapid.Int64Range(-1, 1).Draw(t, "hide") * 50
	if ms < 0 {
		_, err := m.d.Accept(e.Start, e.Count)
		require.NoError(t, err)
		m.gone[e.Start] = true
	} else if !m.gone[e.Start] && e.Count == m.counts[e.Start] && (ms == 0 || m.leased[e.Start] > m.now) {
		require.NoError(t, m.d.Hide(e.Start, e.Count, ms, m.now))
		m.leased[e.Start] = m.now + ms
	} else {
		require.ErrorIs(t, m.d.Hide(e.Start, e.Count, ms, m.now), ErrNotInFlight)
	}
	m.store()
}

func TestADispatcherKeepsLeasesAndOrderAndLosesNothing(t *testing.T) {
	const size = 20
	rapid.Check(t, func(t *rapid.T) {
		m := &dispatcherModel{
			policy: Policy{FIFO: rapid.Bool().Draw(t, "fifo"), MaxCount: rapid.Int32Range(0, 3).Draw(t, "deliveries")},
			d:      NewDispatcher(Ledger{}), now: 1,
			counts: make([]int32, size), leased: make([]int64, size), gone: make([]bool, size),
		}
		for range size {
			m.log = append(m.log, Record{
				Key: rapid.Uint64Range(0, 2).Draw(t, "key"), Gap: rapid.Int64Range(0, 5).Draw(t, "gap") / 5,
				Due: rapid.Int64Range(0, 5).Draw(t, "due") / 5 * 90, Unkeyed: rapid.IntRange(0, 3).Draw(t, "unkeyed") == 3,
			})
		}
		t.Repeat(map[string]func(*rapid.T){
			"receive": func(t *rapid.T) {
				m.receive(t, rapid.IntRange(1, 4).Draw(t, "max"), rapid.Int64Range(0, 2).Draw(t, "lease")*40)
			},
			"settle": m.settle,
			"wait":   func(*rapid.T) { m.now += 30 },
			"reload": func(*rapid.T) {
				m.d = NewDispatcher(Ledger{m.stored.Next, m.stored.Purged, slices.Clone(m.stored.Open)})
			},
		})
		for m.now += 1000; m.receive(t, 3, 10) > 0; {
			for _, e := range m.history {
				_, _ = m.d.Accept(e.Start, e.Count)
				m.gone[e.Start] = true
			}
		}
		for offset, r := range m.log {
			require.True(t, m.gone[offset] || r.Gap > 0, "offset %d was never delivered", offset)
		}
		m.store()
		require.Equal(t, Ledger{Next: size}, m.stored)
	})
}

func TestABacklogCostsNoMemory(t *testing.T) {
	const backlog, now = 1 << 40, 1_000_000
	for name, c := range map[string]struct {
		policy Policy
		record func(int64) Record
		found  int
	}{
		"in flight": {Policy{}, func(int64) Record { return Record{} }, InFlightMax},
		"one key":   {Policy{FIFO: true}, func(int64) Record { return Record{} }, 1000},
		"no key":    {Policy{FIFO: true}, func(int64) Record { return Record{Unkeyed: true} }, InFlightMax},
		"delayed":   {Policy{MoveDelayed: true}, func(n int64) Record { return Record{Due: 2*now + n*5000} }, 0},
		"expired":   {Policy{MoveExpired: true}, func(int64) Record { return Record{Expires: 1} }, 0},
	} {
		d, total := NewDispatcher(Ledger{}), 0
		for more := true; more; {
			s := &Scan{Policy: c.policy, End: backlog, Max: 1000, LeaseMs: 1000}
			d.Advance(s, func(offset int64) (Record, bool) { return c.record(offset), true }, now)
			d.TakeChanges()
			total += len(s.Found)
			more = len(s.Found)+len(s.Moves) > 0
		}
		require.Equal(t, c.found, total, name)
		require.Less(t, d.Memory(), 1<<20, name)
	}
}

func TestADeadlineIsLateByAtMostOnePercent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now, ms := rapid.Int64Range(0, 1<<42).Draw(t, "now"), rapid.Int64Range(1, 1<<30).Draw(t, "ms")
		late := deadline(now, ms) - now - ms
		require.True(t, late >= 0 && late <= min(ms/100, 1000), "%d ms late", late)
	})
}
