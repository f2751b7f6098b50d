package txn

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

var (
	first  = Partition{[16]byte{1}, 0}
	second = Partition{[16]byte{2}, 5}
)

const testTimeoutMs = 60_000

func at(d time.Duration) Now {
	return Now{Time: host.Time(d), Wall: 1_700_000_000_000 + d.Milliseconds()}
}

func request(p Producer) Request { return Request{Now: at(0), ID: "id", Producer: p, FreshID: 99} }

// machineWith returns a machine whose one id has producer id 1.
func machineWith(status Status, epoch int16, previous Producer) *Machine {
	s, _ := Restore(nil)
	e := Entry{
		ID: "id", Status: status, Producer: Producer{1, epoch}, Previous: previous, TimeoutMs: testTimeoutMs, Ordinal: 4,
		StartMs: at(0).Wall, UpdateMs: at(0).Wall,
	}
	if status.open() {
		e.Partitions = []Partition{first}
	}
	s.apply(e)
	return NewMachine(at(0), s, 1<<20)
}

func TestInit(t *testing.T) {
	none, old, current := NoProducer, Producer{1, 4}, Producer{1, 5}
	for name, c := range map[string]struct {
		status             Status
		epoch              int16
		previous, presents Producer
		want               Producer
		err                error
		then               Status
	}{
		"new instance":            {CompleteCommit, 5, old, none, Producer{1, 6}, nil, Empty},
		"bump":                    {Empty, 5, none, current, Producer{1, 6}, nil, Empty},
		"retried bump":            {Empty, 5, old, old, current, nil, Empty},
		"after a timeout":         {CompleteAbort, 5, old, old, current, nil, Empty},
		"fenced epoch":            {Empty, 5, none, old, none, ErrFenced, Empty},
		"other producer id":       {Empty, 5, none, Producer{2, 5}, none, ErrFenced, Empty},
		"zombie aborts nothing":   {Ongoing, 5, none, old, none, ErrFenced, Ongoing},
		"aborts first":            {Ongoing, 5, none, none, none, ErrConcurrent, PrepareAbort},
		"waits for markers":       {PrepareCommit, 5, old, none, none, ErrConcurrent, PrepareCommit},
		"last epoch":              {Empty, exhausted - 1, none, none, Producer{99, 0}, nil, Empty},
		"exhausted by a marker":   {CompleteAbort, exhausted, none, none, Producer{99, 0}, nil, Empty},
		"marker epoch is refused": {CompleteAbort, exhausted, none, Producer{1, exhausted}, none, ErrFenced, CompleteAbort},
	} {
		t.Run(name, func(t *testing.T) {
			m := machineWith(c.status, c.epoch, c.previous)
			got, err := m.Init(request(c.presents), testTimeoutMs)
			require.ErrorIs(t, err, c.err)
			require.Equal(t, c.want, got)
			require.Equal(t, c.then, m.store.Get("id").Status)
		})
	}
}

func TestInitChecksTheTimeout(t *testing.T) {
	for ms, want := range map[int32]error{
		-1: ErrTimeoutRange, 0: ErrTimeoutRange, 1: nil, math.MaxInt32: nil,
	} {
		_, err := machineWith(Empty, 0, NoProducer).Init(request(NoProducer), ms)
		require.ErrorIs(t, err, want, ms)
	}
}

func TestEnd(t *testing.T) {
	const commit, abort, v2, v1 = true, false, true, false
	for name, c := range map[string]struct {
		status       Status
		epoch        int16 // presented; the current one is 5
		commit, bump bool
		want         int16
		err          error
		then         Status
	}{
		"v1 commit":                {Ongoing, 5, commit, v1, 5, nil, PrepareCommit},
		"v1 abort":                 {Ongoing, 5, abort, v1, 5, nil, PrepareAbort},
		"v1 retry":                 {PrepareCommit, 5, commit, v1, 5, nil, PrepareCommit},
		"v1 late retry":            {CompleteAbort, 5, abort, v1, 5, nil, CompleteAbort},
		"v1 opposite":              {CompleteCommit, 5, abort, v1, -1, ErrState, CompleteCommit},
		"v1 empty":                 {Empty, 5, abort, v1, -1, ErrState, Empty},
		"v1 after a timeout":       {CompleteAbort, 4, abort, v1, -1, ErrFenced, CompleteAbort},
		"v2 commit":                {Ongoing, 5, commit, v2, 6, nil, PrepareCommit},
		"v2 retry":                 {PrepareCommit, 4, commit, v2, 5, nil, PrepareCommit},
		"v2 late retry":            {CompleteAbort, 4, abort, v2, 5, nil, CompleteAbort},
		"v2 opposite":              {CompleteAbort, 4, commit, v2, -1, ErrState, CompleteAbort},
		"v2 delayed into the next": {Ongoing, 4, commit, v2, -1, ErrFenced, Ongoing},
		"v2 retry after init":      {Empty, 4, abort, v2, -1, ErrFenced, Empty},
		"v2 empty abort":           {Empty, 5, abort, v2, 6, nil, CompleteAbort},
		"v2 empty abort waits":     {PrepareCommit, 5, abort, v2, -1, ErrConcurrent, PrepareCommit},
		"v2 empty commit":          {CompleteCommit, 5, commit, v2, -1, ErrState, CompleteCommit},
	} {
		t.Run(name, func(t *testing.T) {
			previous := Producer{1, 4}
			if c.status == Ongoing {
				previous = NoProducer
			}
			m := machineWith(c.status, 5, previous)
			got, err := m.End(request(Producer{1, c.epoch}), c.commit, c.bump)
			require.ErrorIs(t, err, c.err)
			require.Equal(t, c.want, got.Epoch)
			require.Equal(t, c.then, m.store.Get("id").Status)
		})
	}
}

func TestEndAtTheLastEpochRotatesTheProducerIDAfterTheMarkers(t *testing.T) {
	m, r := machineWith(Ongoing, exhausted-1, NoProducer), request(Producer{1, exhausted - 1})
	r.FreshID = -1
	_, err := m.End(r, true, true)
	require.ErrorIs(t, err, ErrConcurrent)
	require.Equal(t, Producer{1, exhausted}, m.store.Get("id").Producer)
	m.Complete(at(0), "id", 4)
	_, err = m.End(r, true, true)
	require.ErrorIs(t, err, ErrNeedProducerID)
	for _, r.FreshID = range []int64{50, 51} { // the second is a retry
		got, err := m.End(r, true, true)
		require.NoError(t, err)
		require.Equal(t, Producer{50, 0}, got)
	}
}

func TestVerify(t *testing.T) {
	for status, want := range map[Status]bool{Ongoing: true, PrepareCommit: false, CompleteAbort: false, Empty: false} {
		ordinal, got, err := machineWith(status, 5, NoProducer).Verify(request(Producer{1, 5}), []Partition{first, second})
		require.NoError(t, err)
		require.Equal(t, int64(4), ordinal)
		require.Equal(t, []bool{want, false}, got, status)
	}
}

func TestLimitsRefuseWithoutAChange(t *testing.T) {
	m, r := machineWith(Ongoing, 5, NoProducer), request(Producer{1, 5})
	many := make([]Partition, MaxPartitions)
	for i := range many {
		many[i].Index = int32(i)
	}
	_, err := m.Add(r, many)
	require.ErrorIs(t, err, ErrTooLarge)
	m.maxBytes = m.store.size + partitionBytes
	_, err = m.Add(r, many[:2])
	require.ErrorIs(t, err, ErrFull)
	_, err = m.Init(Request{ID: "new", Producer: NoProducer}, testTimeoutMs)
	require.ErrorIs(t, err, ErrFull)
	require.Empty(t, m.TakeRecords())
	_, err = m.Add(r, []Partition{first, second, second})
	require.NoError(t, err)
	require.Len(t, m.store.Snapshot(), m.maxBytes)
	_, err = m.End(r, true, true)
	require.NoError(t, err)
	require.ErrorIs(t, CheckID(strings.Repeat("x", MaxIDBytes+1)), ErrInvalidID)
}

func TestTimeoutSurvivesFailover(t *testing.T) {
	for wall, remaining := range map[time.Duration]time.Duration{
		20 * time.Second: 40 * time.Second, time.Hour: 0, -time.Hour: time.Minute,
	} {
		m := NewMachine(Now{Wall: at(wall).Wall}, machineWith(Ongoing, 5, NoProducer).store, 1<<20)
		m.Tick(at(remaining))
		require.Equal(t, Ongoing, m.store.Get("id").Status)
		require.Equal(t, host.Time(remaining+time.Millisecond), m.Due())
		m.Tick(at(remaining + time.Millisecond))
		e := m.store.Get("id")
		require.Equal(t, PrepareAbort, e.Status)
		require.Equal(t, []Producer{{1, 6}, {1, 5}}, []Producer{e.Producer, e.Previous})
		require.Zero(t, m.Due())
	}
}

func TestOnlyIdleIDsExpire(t *testing.T) {
	for status := range Dead {
		m := machineWith(status, 5, NoProducer)
		m.ExpireIdle(at(time.Hour-time.Millisecond), time.Hour)
		require.NotNil(t, m.store.Get("id"))
		m.ExpireIdle(at(time.Hour), time.Hour)
		require.Equal(t, status.open(), m.store.Get("id") != nil, status)
	}
}

func TestACorrectedClockDoesNotKeepAnIdleID(t *testing.T) {
	m := machineWith(CompleteCommit, 5, NoProducer)
	m.ExpireIdle(at(0), time.Hour)
	ahead := request(NoProducer)
	ahead.Now = Now{Time: at(time.Minute).Time, Wall: at(24 * time.Hour).Wall}
	_, err := m.Init(ahead, testTimeoutMs)
	require.NoError(t, err)
	for _, now := range []time.Duration{time.Minute, time.Hour, time.Hour + time.Minute - time.Millisecond} {
		m.ExpireIdle(at(now), time.Hour)
		require.NotNil(t, m.store.Get("id"), now)
	}
	m.ExpireIdle(at(time.Hour+time.Minute), time.Hour)
	require.Nil(t, m.store.Get("id"))
}

func TestOnlyTheProducerThatAbortedContinues(t *testing.T) {
	for presents, want := range map[Producer]error{NoProducer: ErrFenced, {1, 5}: nil} {
		m := machineWith(Ongoing, 5, NoProducer)
		_, err := m.Init(request(presents), testTimeoutMs)
		require.ErrorIs(t, err, ErrConcurrent)
		m.Complete(at(0), "id", 4)
		_, err = m.Init(request(Producer{1, 5}), testTimeoutMs)
		require.ErrorIs(t, err, want)
	}
}

func TestTheLargestEnrollmentIsSplitIntoSmallRecords(t *testing.T) {
	live, _ := Restore(nil)
	replayed, _ := Restore(nil)
	m, r := NewMachine(at(0), live, 1<<20), request(NoProducer)
	r.ID = strings.Repeat("x", MaxIDBytes)
	var err error
	r.Producer, err = m.Init(r, testTimeoutMs)
	require.NoError(t, err)
	partitions := make([]Partition, MaxPartitions)
	for i := range partitions {
		partitions[i].Index = int32(i)
	}
	_, err = m.Add(r, partitions)
	require.NoError(t, err)
	for _, record := range m.TakeRecords() {
		require.Less(t, len(record.Data), 56<<10)
		require.NoError(t, replayed.Apply(record.Data))
	}
	require.Equal(t, partitions, replayed.Get(r.ID).Partitions)
}
