package partition

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/batch"
)

var everyone = Expiry{IdleSince: Clock{math.MaxInt64, math.MaxInt64}}

// afterExpiry is a state of format version 3.
func afterExpiry(t testing.TB) *State {
	l := idempotent(t)
	end(t, l, Marker{ProducerID: 7, CoordinatorEpoch: 4, Ordinal: 2})
	l.Expire(everyone)
	appendTo(t, l, from(t, 5, 0, 1, 1, 3))
	l.StampNewest(Clock{Wall: 5000})
	return l.State()
}

func TestExpiryStartsAtTheLaterOfTimestampAndAppend(t *testing.T) {
	const appended, steady = 1000, 50
	for name, c := range map[string]struct {
		timestamp int64
		since     Clock
		expires   bool
	}{
		"slow client, too early":     {5, Clock{appended - 1, steady}, false},
		"slow client":                {5, Clock{appended, steady}, true},
		"no timestamp, too early":    {-1, Clock{appended - 1, steady}, false},
		"fast client, too early":     {3000, Clock{2999, steady}, false},
		"fast client":                {3000, Clock{3001, steady}, true},
		"largest timestamp":          {math.MaxInt64, Clock{math.MaxInt64 - 1, steady}, false},
		"only the wall clock is due": {5, Clock{9000, steady - 1}, false},
	} {
		t.Run(name, func(t *testing.T) {
			l := empty(t)
			appendTo(t, l, from(t, 1, 0, 0, 1, c.timestamp))
			l.StampNewest(Clock{appended, steady})
			l = reopen(t, l, 2)
			l.State().Stamp(Clock{8000, steady}) // a later leader does not restart it
			require.Equal(t, c.timestamp, l.State().Producers()[0].LastTimestamp)
			l.Expire(Expiry{IdleSince: c.since})
			require.Equal(t, !c.expires, appendTo(t, l, from(t, 1, 0, 0, 1, c.timestamp)).Duplicate)
		})
	}
}

func TestAnUnstampedProducerExpiresByItsBatchOnceTheLeaderHasWaited(t *testing.T) {
	l := empty(t)
	appendTo(t, l, from(t, 1, 0, 0, 1, 5))
	l.State().Stamp(Clock{Wall: 8000, Steady: 50})
	for _, since := range []Clock{{4, 50}, {5, 49}} {
		dropped, _ := l.Expire(Expiry{IdleSince: since})
		require.Zero(t, dropped, since)
	}
	dropped, _ := l.Expire(Expiry{IdleSince: Clock{5, 50}})
	require.Equal(t, 1, dropped)
}

func TestAShadowWithoutALeaderIsReset(t *testing.T) {
	l := empty(t)
	start := l.State().Snapshot()
	appendTo(t, l, from(t, 1, 0, 0, 1, 5))
	s, err := NewShadow(l.State().Snapshot())
	require.NoError(t, err)
	require.NoError(t, s.Reset(0, start))
	require.Equal(t, start, s.Snapshot())
}

func TestAFullTableOfAnOlderReleaseMayHaveLostProducersWithMarkers(t *testing.T) {
	l := empty(t)
	for id := range int64(MaxProducers + 10) {
		appendTo(t, l, from(t, id, 0, 0, 1, 0))
	}
	require.Equal(t, byte(stateVersion), l.State().Snapshot()[4])
	l.Expire(everyone)
	require.Zero(t, l.State().ProducerMemory())
	require.Equal(t, byte(stateVersionExpiry), l.State().Snapshot()[4])
	_, needed := l.Fence(from(t, 1, 0, 0, 1, 0), permit(l, 2))
	require.True(t, needed, "the producer may have had a marker when it was dropped")
}

// sharing drives a leader and its shared shadow through writes, transactions, uploads, resets and expiry.
type sharing struct {
	l       *Log
	shadow  *Shadow
	sent    []batch.Batch // one offset each
	next    [4]int32      // sequences; the odd producers are transactional
	ordinal [4]int64
	expired bool
}

func (m *sharing) replay(t *rapid.T, to int64) *State {
	s := NewState()
	for _, b := range m.sent[:to] {
		require.NoError(t, s.Apply(b))
	}
	return s
}

func (m *sharing) write(t *rapid.T) {
	id := rapid.Int64Range(0, 3).Draw(t, "producer")
	o := batch.Options{ProducerID: id, BaseSequence: m.next[id], Transactional: id%2 == 1}
	b, err := batch.Build(o, batch.Record{})
	require.NoError(t, err)
	granted := permit(m.l, m.ordinal[id]+1)
	if fence, needed := m.l.Fence(b, granted); needed && b.Transactional() {
		m.sent = append(m.sent, end(t, m.l, fence))
	}
	_, err = m.l.AppendPermitted(b, granted)
	require.NoError(t, err)
	m.sent = append(m.sent, b)
	m.next[id]++
}

func (m *sharing) mark(t *rapid.T) {
	id := rapid.SampledFrom([]int64{1, 3}).Draw(t, "producer")
	m.ordinal[id]++
	commit := rapid.Bool().Draw(t, "commit")
	m.sent = append(m.sent, end(t, m.l, Marker{ProducerID: id, Ordinal: m.ordinal[id], Commit: commit}))
	if len(m.l.state.producers.get(id).batches) == 0 {
		m.next[id] = 0 // as in Kafka, after a marker of a producer without batches
	}
}

func (m *sharing) upload(t *rapid.T) {
	for _, b := range m.sent[m.shadow.End():rapid.Int64Range(m.shadow.End(), m.l.LogEnd()).Draw(t, "to")] {
		if b.BaseOffset()%2 == 0 {
			m.shadow.Apply(b.BaseOffset(), 1, b)
		} else {
			require.True(t, m.shadow.ApplyHead(b.BaseOffset(), 1, b, len(b)))
		}
	}
}

func (m *sharing) reset(t *rapid.T) {
	at := rapid.Int64Range(0, m.l.LogEnd()).Draw(t, "at")
	require.NoError(t, m.shadow.Reset(at, m.replay(t, at).Snapshot()))
}

func (m *sharing) expire(t *rapid.T) {
	if rapid.IntRange(0, 3).Draw(t, "rarely") == 3 {
		m.l.Expire(everyone)
		m.expired = true
	}
}

func (m *sharing) check(t *rapid.T) {
	want, snapshot := m.replay(t, m.shadow.End()), m.shadow.Snapshot()
	got, err := Restore(snapshot)
	require.NoError(t, err)
	if !m.expired {
		require.Equal(t, want.Snapshot(), snapshot)
	}
	require.Equal(t, want.LastStable(), got.LastStable())
	require.Equal(t, want.aborts.size(), got.aborts.size())
	for _, p := range want.Producers() {
		require.True(t, got.HasProducer(p.ID) || p.LastOffset <= got.producers.expired.last, "producer %d", p.ID)
	}
	if m.shadow.End() == m.l.LogEnd() {
		require.Equal(t, m.l.State().Snapshot(), snapshot)
		require.Zero(t, m.shadow.state.ProducerCount(), "nothing is held twice")
	}
}

func TestASharedShadowEqualsAReplay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l, err := Open(0, 0, 0, NewState())
		require.NoError(t, err)
		m := &sharing{l: l, shadow: l.Shadow()}
		t.Repeat(map[string]func(*rapid.T){
			"write": m.write, "write more": m.write, "mark": m.mark, "upload": m.upload, "reset": m.reset,
			"expire": m.expire, "pack": func(*rapid.T) { m.l.PackProducers() }, "": m.check,
		})
	})
}
