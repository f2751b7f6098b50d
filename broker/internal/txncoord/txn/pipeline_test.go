package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var third = Partition{[16]byte{3}, 1}

func pipelining(after time.Duration) Request {
	r := request(Producer{1, 5})
	r.Now, r.MayPipeline = at(after), true
	return r
}

// pipelinedMachine has committed a transaction on the first partition, and begun another on the second.
func pipelinedMachine(t *testing.T) *Machine {
	m := machineWith(PrepareCommit, 5, NoProducer)
	ordinal, err := m.Add(pipelining(0), []Partition{second})
	require.NoError(t, err)
	require.EqualValues(t, 5, ordinal)
	return m
}

func takeOver(t *testing.T, now Now, m *Machine) *Machine {
	s, err := Restore(m.store.Snapshot())
	require.NoError(t, err)
	return NewMachine(now, s, 1<<20)
}

func TestWhenATransactionIsPipelined(t *testing.T) {
	for name, c := range map[string]struct {
		hasLevel, hasMarkers, isFull bool
		pause                        time.Duration
		err                          error
		pipelined, awaits            bool
	}{
		"markers outstanding":       {hasLevel: true, pipelined: true, awaits: true},
		"markers written":           {hasLevel: true, hasMarkers: true, pause: time.Second, pipelined: true},
		"after a long pause":        {hasLevel: true, hasMarkers: true, pause: 2 * time.Second},
		"below the level":           {err: ErrConcurrent},
		"below the level, complete": {hasMarkers: true},
		"no room for both":          {hasLevel: true, isFull: true, err: ErrConcurrent},
		"room once it is complete":  {hasLevel: true, isFull: true, hasMarkers: true},
	} {
		t.Run(name, func(t *testing.T) {
			m, r := machineWith(PrepareCommit, 5, NoProducer), pipelining(c.pause)
			r.MayPipeline = c.hasLevel
			if c.isFull {
				m.maxBytes = m.store.size
			}
			if c.hasMarkers {
				m.Complete(at(0), "id", 4)
			}
			m.Tick(r.Now)
			_, err := m.Add(r, []Partition{second})
			require.ErrorIs(t, err, c.err)
			require.Equal(t, c.pipelined, m.store.Get("id").Earlier != nil)
			require.Equal(t, c.awaits, m.AwaitsMarkers("id"))
			for _, record := range m.TakeRecords() {
				require.Equal(t, c.pipelined, record.Data[1] == pipelinedVersion)
			}
		})
	}
}

func TestOnlyTheAdditionOfReservedPartitionsIsNotLogged(t *testing.T) {
	for _, c := range []struct {
		added      []Partition
		isReserved bool
	}{{[]Partition{first}, true}, {[]Partition{first, second}, true}, {[]Partition{first, third}, false}} {
		m := pipelinedMachine(t)
		m.TakeRecords()
		durable := new(*m.store.Get("id"))
		durable.Partitions = []Partition{second}
		_, err := m.Add(pipelining(0), c.added)
		require.NoError(t, err)
		require.Equal(t, c.isReserved, len(m.TakeRecords()) == 0, c.added)
		require.Equal(t, []Partition{first, second}, m.Describe(durable).Partitions)
	}
}

func TestAReservedPartitionGetsAMarkerOnlyAfterATakeover(t *testing.T) {
	for _, isTakenOver := range []bool{false, true} {
		m, want := pipelinedMachine(t), []Partition{second}
		if isTakenOver {
			m, want = takeOver(t, at(0), m), []Partition{first, second}
		}
		m.Complete(at(0), "id", 4)
		_, err := m.End(pipelining(0), true, false)
		require.NoError(t, err)
		require.Equal(t, want, m.store.Get("id").Partitions)
		require.Nil(t, m.store.Get("id").Earlier)
	}
}

func TestADecisionKeepsThePreviousOneWhileItsMarkersAreOutstanding(t *testing.T) {
	for name, decide := range map[string]func(*Machine){
		"end":  func(m *Machine) { _, _ = m.End(pipelining(0), false, false) },
		"init": func(m *Machine) { _, _ = m.Init(request(NoProducer), testTimeoutMs) },
		"loss": func(m *Machine) { m.InterruptAll(at(0)) },
		"timeout": func(m *Machine) {
			*m = *takeOver(t, at(0), m)
			m.Tick(at(time.Hour))
		},
		"outdate": func(m *Machine) {
			m.store.Outdate()
			*m = *takeOver(t, at(0), m)
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := pipelinedMachine(t)
			require.Equal(t, []Fate{Pending, Unknown}, m.Fates([]OpenOn{{first, 1, 4}, {third, 1, 4}}))
			decide(m)
			m.Complete(at(0), "id", 4)
			m.Tick(at(2 * time.Hour))
			e := takeOver(t, at(0), m).store.Get("id")
			require.Equal(t, PrepareAbort, e.Status)
			require.Equal(t, []Partition{first, second}, e.Partitions)
			require.True(t, e.Earlier.Marker(0).Commit)
			_, err := m.Add(pipelining(0), []Partition{third})
			require.Error(t, err, "an entry keeps at most one earlier transaction")

			m.Complete(at(0), "id", 5)
			m.RecordCompletion(at(0), "id")
			require.Nil(t, m.store.Get("id").Earlier)
		})
	}
}

func TestSlowMarkersDoNotUseUpTheNextTimeout(t *testing.T) {
	m := pipelinedMachine(t)
	m.Complete(at(time.Hour), "id", 4)
	require.Equal(t, at(time.Hour+time.Minute+time.Millisecond).Time, m.Due())

	m = takeOver(t, at(20*time.Second), m)
	m.Complete(at(30*time.Second), "id", 4)
	require.Equal(t, at(time.Minute+time.Millisecond).Time, m.Due(), "a takeover does not restart it")
}

func TestACompletionThatIsPutOffCountsAtOnce(t *testing.T) {
	m := machineWith(PrepareCommit, 5, NoProducer)
	m.Complete(at(0), "id", 4)
	require.Empty(t, m.TakeRecords())
	require.Equal(t, []Fate{Committed}, m.Fates([]OpenOn{{first, 1, 4}}))
	m.Losses.StaleBelow = 2
	_, err := m.Add(request(Producer{1, 9}), []Partition{first})
	require.ErrorIs(t, err, ErrInterrupted)
	m.Tick(at(2 * time.Second))
	require.Equal(t, CompleteCommit, m.store.Get("id").Status)
	require.Zero(t, m.Due())
}
