package spec

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func promiseOf(v *Violation) Promise {
	if v == nil {
		return ""
	}
	return v.Promise
}

func TestALogJudgesEveryAnswer(t *testing.T) {
	// Offsets 0 and 1 are deleted, 5 is damaged, 6 has a marker, and value 14 was stored twice.
	log := NewLog(2, []Value{12, 13, 14, 0, 0, 17, 14}, Spans{{5, 6}})
	nothing := func(Value) bool { return false }
	for name, c := range map[string]struct {
		got  *Violation
		want Promise
	}{
		"a record at its offset":         {log.Shown(Record{3, 13}), ""},
		"a deleted record":               {log.Shown(Record{1, 11}), ""},
		"a damaged record":               {log.Shown(Record{5, 15}), ""},
		"a record beside the damage":     {log.Shown(Record{6, 16}), AckedDurable},
		"a record at another offset":     {log.Shown(Record{2, 13}), AckedDurable},
		"an end beyond the log":          {log.Reached(10), AckedDurable},
		"a refused batch that is absent": {log.Refused([]Value{20}), ""},
		"a refused batch that is stored": {log.Refused([]Value{20, 17}), DefiniteError},
		"a whole batch":                  {log.Unanswered([]Value{12, 13}), ""},
		"half a batch":                   {log.Unanswered([]Value{13, 20}), WholeBatch},
		"a copy for each attempt":        {log.Sent([]Value{14}, 2, false), ""},
		"more copies than attempts":      {log.Sent([]Value{14}, 1, false), StoredOnce},
		"an idempotent batch twice":      {log.Sent([]Value{14}, 2, true), StoredOnce},
		"a fetch across empty offsets":   {log.Fetched(4, []Record{{4, 14}, {7, 17}}, nothing), ""},
		"a fetch that skips":             {log.Fetched(2, []Record{{3, 13}}, nothing), ReadPrefix},
		"a fetch that repeats":           {log.Fetched(2, []Record{{2, 12}, {2, 12}}, nothing), ReadPrefix},
		"an ordered deletion":            {log.Trimmed(Spans{{0, 2}}), ""},
		"a deletion beyond the order":    {log.Trimmed(Spans{{0, 1}}), DeletedByOrder},
		"a record that has returned":     {log.Deleted(3), StaysDeleted},
	} {
		require.Equal(t, c.want, promiseOf(c.got), name)
	}
	madeUp := log.Origins(func(v Value) bool { return v != 17 })
	require.Len(t, madeUp, 1)
	require.Equal(t, Record{7, 17}, madeUp[0].Record)
}

func TestOnlyEarlierAnswersBindARequest(t *testing.T) {
	var p Partition
	p.Tell(10, Marks{Start: 2, Stable: 4, End: 6}, 0)
	var m Metadata
	m.Apply(10, 7)
	for name, c := range map[string]struct {
		got  *Violation
		want Promise
	}{
		"a concurrent old end":      {p.Fresh(10, EndAt(5)), ""},
		"a later old end":           {p.Fresh(11, EndAt(5)), FreshMarks},
		"a later old stable offset": {p.Fresh(11, Marks{2, 3, 6}), FreshMarks},
		"a later old start":         {p.Fresh(11, Marks{1, 4, 6}), FreshMarks},
		"an append at the end":      {p.Appended(11, 6), ""},
		"an append below the end":   {p.Appended(11, 5), AckOrder},
		"a deleted record":          {p.Served(11, 1), StaysDeleted},
		"an unstable record":        {Marks{0, 4, 6}.Ordered(5, true), MarksInOrder},
		"an uncommitted read of it": {Marks{0, 4, 6}.Ordered(5, false), ""},
		"a concurrent old metadata": {m.Read(10, 6), ""},
		"a later old metadata":      {m.Read(11, 6), FreshMetadata},
	} {
		require.Equal(t, c.want, promiseOf(c.got), name)
	}
}

func TestACommittedOffsetIsTheLatestCommit(t *testing.T) {
	var o Offset
	require.Nil(t, o.Read(1, 2, None))
	o.Acknowledge(o.Send(10, 100), 11, 0)
	o.Send(12, 200) // never answered
	o.Send(13, 300).Refuse()
	o.Acknowledge(o.Send(20, 400), 21, 0)
	for offset, want := range map[int64]Promise{
		None: FreshOffset, 100: FreshOffset, 200: "", 300: FreshOffset, 400: "", 500: FreshOffset,
	} {
		require.Equal(t, want, promiseOf(o.Read(22, 23, offset)), "offset %d", offset)
	}
	require.Nil(t, o.Read(21, 23, 100), "the request is concurrent with the later commit")

	o.Lose()
	require.Nil(t, o.Read(22, 23, 100))
	require.NotNil(t, o.Read(22, 23, 300), "a loss brings no refused commit to life")
}

func TestATransactionIsVisibleWholeAndOnlyAfterItsCommit(t *testing.T) {
	aborted := NewTransaction(Never)
	require.Equal(t, Isolation, promiseOf(aborted.Shown(5)))
	require.Nil(t, aborted.Skipped())
	require.Nil(t, aborted.Fenced())

	unknown := NewTransaction(10)
	require.Nil(t, unknown.Skipped(), "it may have aborted")
	require.Equal(t, Isolation, promiseOf(unknown.Shown(9)))
	require.Nil(t, unknown.Shown(12))
	require.Equal(t, Atomicity, promiseOf(unknown.Skipped()))
	require.Equal(t, Atomicity, promiseOf(unknown.OffsetRead(13, 3, 4)))
	require.Equal(t, Isolation, promiseOf(unknown.Stable(9)))
	require.Equal(t, ZombiesFenced, promiseOf(unknown.Fenced()))
}

func TestACoordinatorKnowsEveryGrantedEpoch(t *testing.T) {
	var p Producer
	require.Nil(t, p.Current(5, None))
	p.Grant(10, 0)
	p.Grant(20, 3)
	p.Grant(21, 2) // a response that arrived late
	for name, c := range map[string]struct {
		got  *Violation
		want Promise
	}{
		"an unknown id":               {p.Current(11, None), FreshEpoch},
		"a concurrent old epoch":      {p.Current(20, 0), ""},
		"a later old epoch":           {p.Current(22, 2), FreshEpoch},
		"the epoch":                   {p.Current(22, 3), ""},
		"a bump that nobody was told": {p.Current(22, 4), ""},
	} {
		require.Equal(t, c.want, promiseOf(c.got), name)
	}
}
