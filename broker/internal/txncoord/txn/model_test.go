package txn

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// model drives a machine with producers that may be stale, and compares what they are told with the log.
type model struct {
	machine  *Machine
	log      *Store // replays the records
	elapsed  time.Duration
	nextID   int64
	granted  []Producer
	enrolled map[int64][]Partition // by ordinal, as acknowledged
	decided  map[int64]bool        // by ordinal: committed

	pipelines bool
	markedMs  int64 // when markers were last written
	owed      bool  // the markers of a decision are outstanding
}

func (m *model) request(t *rapid.T) Request {
	m.nextID++
	age := rapid.SampledFrom([]int{0, 0, 0, 1, 2}).Draw(t, "age")
	return Request{
		Now: at(m.elapsed), ID: "id", Producer: m.granted[max(0, len(m.granted)-1-age)], FreshID: m.nextID,
		MayPipeline: m.pipelines,
	}
}

func (m *model) grant(t *rapid.T, p Producer, err error) {
	if last := m.granted[len(m.granted)-1]; err == nil && p != last {
		require.True(t, p.ID > last.ID || p.ID == last.ID && p.Epoch > last.Epoch, "%v follows %v", p, last)
		require.Less(t, p.Epoch, int16(exhausted))
		m.granted = append(m.granted, p)
	}
}

func (m *model) Init(t *rapid.T) {
	r := m.request(t)
	if rapid.Bool().Draw(t, "new instance") {
		r.Producer = NoProducer
	}
	p, err := m.machine.Init(r, testTimeoutMs)
	m.grant(t, p, err)
}

func (m *model) Add(t *rapid.T) {
	r, x := m.request(t), Partition{Index: rapid.Int32Range(0, 3).Draw(t, "partition")}
	if ordinal, err := m.machine.Add(r, []Partition{x}); err == nil {
		require.Equal(t, m.granted[len(m.granted)-1], r.Producer, "a stale producer enrolled a partition")
		require.NotContains(t, m.decided, ordinal)
		m.enrolled[ordinal] = append(m.enrolled[ordinal], x)
	}
}

func (m *model) End(t *rapid.T) {
	commit := rapid.Bool().Draw(t, "commit")
	p, err := m.machine.End(m.request(t), commit, rapid.Bool().Draw(t, "bump"))
	m.grant(t, p, err)
	m.Check(t)
	if err == nil && commit {
		require.True(t, m.decided[m.log.Get("id").Ordinal], "an acknowledged commit is not in the log")
	}
}

func (m *model) Complete(*rapid.T) {
	if m.owed {
		m.owed, m.markedMs = false, at(m.elapsed).Wall
		m.machine.Complete(at(m.elapsed), "id", slices.Max(slices.Collect(maps.Keys(m.decided))))
	}
}

func (m *model) Wait(t *rapid.T) {
	m.elapsed += 40 * time.Second
	m.machine.Tick(at(m.elapsed))
	m.Check(t)
	e := m.log.Get("id")
	require.False(t, e.Status == Ongoing && !m.owed && at(m.elapsed).Wall-max(e.StartMs, m.markedMs) > testTimeoutMs)
}

func (m *model) Failover(t *rapid.T) {
	s, err := Restore(m.log.Snapshot())
	require.NoError(t, err)
	m.machine = NewMachine(at(m.elapsed), s, 1<<20)
	m.owed = s.Get("id").Status.Decided() || s.Get("id").Earlier != nil
}

func (m *model) Check(t *rapid.T) {
	for _, r := range m.machine.TakeRecords() {
		before := *m.log.Get("id")
		require.NoError(t, m.log.Apply(r.Data))
		e := m.log.Get("id")
		require.GreaterOrEqual(t, e.Ordinal, before.Ordinal)
		if before.Status.Decided() && e.Status == Ongoing {
			require.True(t, m.pipelines)
			require.Equal(t, &before, e.Earlier)
		} else if before.Status.open() {
			require.Equal(t, before.Ordinal, e.Ordinal, "a transaction was dropped")
			require.Equal(t, before.Producer.ID, e.Producer.ID)
		}
		require.False(t, m.owed && e.Earlier == nil, "the log has forgotten outstanding markers")
		if e.Status.Decided() {
			m.owed = true
			require.NotContains(t, m.decided, e.Ordinal, "decided twice")
			require.Subset(t, e.Partitions, m.enrolled[e.Ordinal])
			m.decided[e.Ordinal] = e.Marker(0).Commit
		}
	}
	require.Equal(t, afterTakeover(t, m.machine.store), afterTakeover(t, m.log))
	require.Len(t, m.machine.store.Snapshot(), m.machine.store.size)
	require.Equal(t, m.owed && m.log.Get("id").Status == Ongoing, m.machine.AwaitsMarkers("id"))
}

// afterTakeover returns the state with which a new coordinator would start.
func afterTakeover(t *rapid.T, s *Store) []byte {
	restored, err := Restore(s.Snapshot())
	require.NoError(t, err)
	return NewMachine(Now{}, restored, 1<<20).store.Snapshot()
}

func TestTransactionsAreDecidedOnceForAllTheirPartitions(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		epoch := rapid.SampledFrom([]int16{0, exhausted - 3, exhausted - 1}).Draw(t, "epoch")
		m := &model{
			machine: machineWith(Empty, epoch, NoProducer), log: machineWith(Empty, epoch, NoProducer).store, nextID: 1,
			granted: []Producer{{1, epoch}}, enrolled: map[int64][]Partition{}, decided: map[int64]bool{},
			pipelines: rapid.Bool().Draw(t, "pipelines"),
		}
		t.Repeat(rapid.StateMachineActions(m))
	})
}
