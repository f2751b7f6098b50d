package partition

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/batch"
)

// modelTxn is a transaction that has records.
type modelTxn struct {
	producer, first int64
	marker          int64 // math.MaxInt64 while it is open
	aborted         bool
}

// modelClient is a producer and its coordinator.
type modelClient struct {
	epoch    int16
	sequence int32
	ordinal  int64
	open     *modelTxn
	prepared batch.Batch // its marker, built and not yet appended
}

// txnModel keeps every batch and transaction; batch i has offset i.
type txnModel struct {
	l       *Log
	log     []batch.Batch
	txns    []*modelTxn
	clients [3]modelClient
	stable  int64
}

func (m *txnModel) write(t *rapid.T) {
	id := rapid.Int64Range(0, int64(len(m.clients)-1)).Draw(t, "producer")
	c := &m.clients[id]
	if c.open == nil {
		c.open = &modelTxn{producer: id, first: m.l.LogEnd(), marker: math.MaxInt64}
		m.txns = append(m.txns, c.open)
	}
	m.log = append(m.log, appendTxn(t, m.l, id, c.epoch, c.sequence, c.ordinal))
	c.sequence++
}

// decide builds a marker, or appends the one that was built: other markers may have taken its page meanwhile.
func (m *txnModel) decide(t *rapid.T) {
	id := rapid.Int64Range(0, int64(len(m.clients)-1)).Draw(t, "producer")
	c := &m.clients[id]
	if c.prepared == nil {
		c.prepared = marker(t, m.l, Marker{
			ProducerID: id, ProducerEpoch: c.epoch + rapid.Int16Range(0, 1).Draw(t, "bump"), Ordinal: c.ordinal,
			Commit: rapid.IntRange(0, 3).Draw(t, "outcome") == 3,
		})
		if rapid.IntRange(0, 3).Draw(t, "delay") == 3 {
			return
		}
	}
	d, err := m.l.Append(c.prepared)
	require.NoError(t, err)
	require.False(t, d.Duplicate)
	if key, _, _ := c.prepared.ControlRecord(); c.open != nil {
		c.open.marker, c.open.aborted = d.Base, key[3] == 0
	}
	if c.epoch != c.prepared.ProducerEpoch() {
		c.epoch, c.sequence = c.prepared.ProducerEpoch(), 0
	}
	m.log, c.prepared, c.open, c.ordinal = append(m.log, c.prepared), nil, nil, c.ordinal+1
}

func (m *txnModel) burst(t *rapid.T) {
	for range 8 {
		m.write(t)
		m.decide(t)
	}
}

// resend delivers an old batch or marker again, which never appends.
func (m *txnModel) resend(t *rapid.T) {
	if len(m.log) == 0 {
		return
	}
	b := slices.Clone(rapid.SampledFrom(m.log).Draw(t, "batch"))
	if d, err := m.l.Append(b); b.Control() {
		require.NoError(t, err)
		require.Greater(t, d.End, b.BaseOffset(), "it waits for its original")
	}
	require.Len(t, m.log, int(m.l.LogEnd()))
}

func (m *txnModel) durable(t *rapid.T) { m.l.Durable(rapid.Int64Range(0, m.l.LogEnd()).Draw(t, "end")) }

func (m *txnModel) move(t *rapid.T) {
	shadow := &Shadow{state: NewState()}
	for i, b := range m.log {
		if !shadow.ApplyHead(int64(i), 1, b[:min(len(b), batch.MarkerSize)], len(b)) {
			require.Greater(t, len(b), batch.MarkerSize+abortSpanSize, "it carries a page")
			shadow.Apply(int64(i), 1, b)
		}
	}
	require.Equal(t, shadow.Snapshot(), m.l.State().Snapshot())
	s, err := Restore(shadow.Snapshot())
	require.NoError(t, err)
	s.pageSize = m.l.state.pageSize
	m.l, err = Open(m.l.LeaderEpoch()+1, m.l.LogEnd(), 0, s)
	require.NoError(t, err)
}

// find looks up a range while some pages are missing.
func (m *txnModel) find(t *rapid.T) {
	from := rapid.Int64Range(0, m.l.LogEnd()).Draw(t, "from")
	to := rapid.Int64Range(from, m.l.LogEnd()).Draw(t, "to") + 1
	index, complete := m.l.State().Aborts(), true
	set := index.Find(from, to, func(ref AbortSpan) []AbortSpan {
		require.Greater(t, ref.Ref, from, "a page below the range may have been trimmed")
		if rapid.IntRange(0, 9).Draw(t, "page") == 9 {
			complete = false
			return nil
		}
		page, err := DecodeAbortPage(ref, m.log[ref.Ref])
		require.NoError(t, err)
		return page
	})
	require.Equal(t, complete, set.Known == to)
	for offset := from; offset < min(set.Known, m.l.LogEnd()); offset++ {
		id := m.log[offset].ProducerID()
		want := slices.ContainsFunc(m.txns, func(x *modelTxn) bool {
			return x.aborted && x.producer == id && x.first <= offset && offset <= x.marker
		})
		_, got := set.Lookup(id, offset)
		require.Equal(t, want, got, "offset %d", offset)
	}
}

func (m *txnModel) check(t *rapid.T) {
	want := m.l.HighWatermark()
	for _, x := range m.txns {
		if x.marker >= m.l.HighWatermark() {
			want = min(want, x.first)
		}
	}
	require.Equal(t, want, m.l.LastStable())
	require.GreaterOrEqual(t, want, m.stable)
	m.stable = want
}

func TestTransactionsFollowTheModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, err := Open(0, 0, 0, NewState())
		require.NoError(t, err)
		l.state.pageSize = rapid.IntRange(2, 4).Draw(t, "page size")
		m := &txnModel{l: l}
		t.Repeat(map[string]func(*rapid.T){
			"write": m.write, "decide": m.decide, "burst": m.burst, "resend": m.resend, "durable": m.durable,
			"move": m.move, "find": m.find, "": m.check,
		})
	})
}
