package queue

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func TestALedgerEqualsAnArrayOfLeases(t *testing.T) {
	const size = 900 // enough for several chunks
	rapid.Check(t, func(t *rapid.T) {
		var l Ledger
		var model [size]Lease
		apply := func(change Entry) {
			l.Apply(change)
			for offset := change.Start; offset < change.End; offset++ {
				model[offset] = change.Lease
			}
		}
		for offset := range rapid.Int64Range(0, size).Draw(t, "scattered") {
			apply(Entry{one(offset), Lease{Count: int32(offset%4) - 1}})
		}
		for range 40 {
			start := rapid.Int64Range(0, size-1).Draw(t, "start")
			apply(Entry{Range{start, start + rapid.Int64Range(1, size-start).Draw(t, "length")}, Lease{
				Count: rapid.Int32Range(Purged, 2).Draw(t, "count"), Until: rapid.Int64Range(0, 1).Draw(t, "until"),
			}})
			var want []Entry
			open := int64(0)
			for offset := range l.Next {
				if model[offset].Count >= 0 {
					want = appendChange(want, Entry{one(offset), model[offset]})
					open++
				}
			}
			require.Equal(t, want, slices.Collect(l.Entries))
			require.Equal(t, open, l.open.size)
			require.Equal(t, open+size-l.Next, l.Progress().Remaining(size))
			require.LessOrEqual(t, len(slices.Collect(l.open.within(everything))), l.Runs())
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
	policy     Policy
	log        []Record
	d          *Dispatcher
	stored     Ledger
	storesKeys bool
	now        int64
	counts     []int32
	leased     []int64 // until when
	gone       []bool  // accepted or moved
	history    []Entry
}

// storeChanges writes what a Dispatcher has changed.
func storeChanges(d *Dispatcher, stored *Ledger, withKeys bool) {
	changes, summary := d.TakeChanges()
	for _, change := range changes {
		if !withKeys {
			change.Key = 0
		}
		stored.Apply(change)
	}
	if summary != nil {
		stored.Summary = *summary
	}
}

func (m *dispatcherModel) store() { storeChanges(m.d, &m.stored, m.storesKeys) }

// requireNoneDeliverable follows a receive that has found nothing.
func (m *dispatcherModel) requireNoneDeliverable(t *rapid.T) {
	for offset, r := range m.log {
		if m.gone[offset] || r.Gap > 0 {
			continue
		}
		if r.Due > m.now && m.policy.FIFO {
			return
		}
		waits := r.Due > m.now || m.leased[offset] > m.now
		for other := range m.log {
			waits = waits || other != offset && m.withholds(other, offset)
		}
		require.True(t, waits, "offset %d is withheld", offset)
	}
}

func (m *dispatcherModel) withholds(other, offset int) bool {
	o, r := m.log[other], m.log[offset]
	return m.policy.FIFO && o.Key == r.Key && !o.Unkeyed && !r.Unkeyed && o.Gap == 0 && !m.gone[other] &&
		(other < offset || m.leased[other] > m.now && !m.policy.HeadFirst)
}

func (m *dispatcherModel) receive(t *rapid.T, limit int, leaseMs int64) int {
	s := &Scan{Policy: m.policy, End: int64(len(m.log)), Max: limit, LeaseMs: leaseMs}
	found, moves := scanAll(m.d, s, func(offset int64) Record { return m.log[offset] }, m.now)
	require.LessOrEqual(t, len(found), limit)
	if len(found)+len(moves) == 0 {
		m.requireNoneDeliverable(t)
	}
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
		for other := range m.log {
			with := slices.ContainsFunc(found, func(e Entry) bool { return e.Start == int64(other) })
			require.True(t, with || !m.withholds(other, int(e.Start)), "%d overtakes %d", e.Start, other)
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
		err := m.d.Accept(e.Start, e.Count, Rules{}, m.now)
		require.NoError(t, err)
		m.gone[e.Start] = true
	} else if !m.gone[e.Start] && e.Count == m.counts[e.Start] && (ms == 0 || m.leased[e.Start] > m.now) {
		require.NoError(t, m.d.Hide(e.Start, e.Count, ms, Rules{}, m.now))
		m.leased[e.Start] = m.now + ms
	} else {
		require.ErrorIs(t, m.d.Hide(e.Start, e.Count, ms, Rules{}, m.now), ErrNotInFlight)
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
		m.storesKeys = rapid.Bool().Draw(t, "stores keys")
		m.policy.Rules = Rules{
			YieldAfter: rapid.Int32Range(0, 2).Draw(t, "yield"), RetriesFirstEvery: rapid.Int32Range(0, 2).Draw(t, "retries"),
			GroupBatches: rapid.Bool().Draw(t, "group batches"), HeadFirst: rapid.Bool().Draw(t, "head first"),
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
			"look": func(t *rapid.T) {
				s := &Scan{Policy: m.policy, Mode: Mode(rapid.IntRange(int(Look), int(Tidy)).Draw(t, "mode")), End: size, Max: 3}
				s.MaxCount = 0
				scanAll(m.d, s, func(offset int64) Record { return m.log[offset] }, m.now)
			},
			"wait": func(*rapid.T) { m.now += 30 },
			"reload": func(*rapid.T) {
				m.d = NewDispatcher(m.stored.Clone())
			},
		})
		for m.now += 1000; m.receive(t, 3, 10) > 0; {
			for _, e := range m.history {
				require.NoError(t, m.d.Accept(e.Start, e.Count, Rules{}, m.now))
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
	const backlog, now, leasesMax = 1 << 40, 1_000_000, 120_000
	for name, c := range map[string]struct {
		policy Policy
		record func(int64) Record
		found  int
	}{
		"in flight": {Policy{}, func(int64) Record { return Record{} }, leasesMax},
		"one key":   {Policy{FIFO: true}, func(int64) Record { return Record{} }, 1000},
		"no key":    {Policy{FIFO: true}, func(int64) Record { return Record{Unkeyed: true} }, leasesMax},
		"delayed":   {Policy{MoveDelayed: true}, func(n int64) Record { return Record{Due: 2*now + n*5000} }, 0},
		"expired":   {Policy{MoveExpired: true}, func(int64) Record { return Record{Expires: 1} }, 0},
	} {
		c.policy.LeasesMax = leasesMax
		d, total := NewDispatcher(Ledger{}), 0
		for more := true; more; {
			s := &Scan{Policy: c.policy, End: backlog, Max: 1000, LeaseMs: 1000}
			d.Advance(s, func(offset int64) (Record, bool) { return c.record(offset), true }, now)
			d.TakeChanges()
			total += len(s.Found)
			more = len(s.Found)+len(s.Moves) > 0
		}
		require.Equal(t, c.found, total, name)
		require.Less(t, d.Memory(), 2<<20, name)
	}
}

func TestADeadlineIsLateByAtMostOnePercent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		now, ms := rapid.Int64Range(0, 1<<42).Draw(t, "now"), rapid.Int64Range(1, 1<<30).Draw(t, "ms")
		late := deadline(now, ms) - now - ms
		require.True(t, late >= 0 && late <= min(ms/100, 1000), "%d ms late", late)
	})
}
