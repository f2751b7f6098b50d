package check_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/sim/check"
)

// keyedHistory has a=1, b=2, a=3 and a tombstone of b at offsets 0 to 3, written at the times 10 to 40.
func keyedHistory() *check.KeyedHistory {
	k := &check.KeyedHistory{DeleteRetention: 100}
	for i, key := range []string{"a", "b", "a", "b"} {
		at := int64(10 * (i + 1))
		k.Writes = append(k.Writes, check.KeyedWrite{Offset: int64(i), Timestamp: at, Outcome: check.OK, Call: at,
			Records: []check.KeyedRecord{{Key: key, Value: check.Value(i + 1), Tombstone: i == 3}}})
	}
	return k
}

// keyedRead covers the whole log at a time, and delivers the given offsets.
func keyedRead(at int64, offsets ...int64) check.KeyedRead {
	read := check.KeyedRead{Call: at, Return: at + 1, To: 4}
	for _, offset := range offsets {
		read.Records = append(read.Records, check.Record{Offset: offset, Value: check.Value(offset + 1)})
	}
	return read
}

func TestKeyedChecker(t *testing.T) {
	type history = check.KeyedHistory
	unanswered := func(k *history, tombstone bool) {
		k.Writes = append(k.Writes, check.KeyedWrite{Offset: -1, Timestamp: 45, Outcome: check.Unknown, Call: 45,
			Records: []check.KeyedRecord{{Key: "a", Value: 9, Tombstone: tombstone}}})
	}
	for _, tt := range []struct {
		name   string
		read   check.KeyedRead
		change func(*history)
		want   check.ViolationKind
	}{
		{"nothing compacted", keyedRead(50, 0, 1, 2, 3), nil, ""},
		{"superseded records removed", keyedRead(50, 2, 3), nil, ""},
		{"tombstone expired", keyedRead(200, 2), nil, ""},
		{"latest value removed", keyedRead(50, 3), nil, check.LatestValueLost},
		{"tombstone removed early", keyedRead(50, 2), nil, check.RemovedEarly},
		{"a clock error explains it", keyedRead(50, 2), func(k *history) { k.Reads[0].ClockError = 95 }, ""},
		{"a smaller one does not", keyedRead(50, 2), func(k *history) { k.Reads[0].ClockError = 50 }, check.RemovedEarly},
		{"older value beside an expired tombstone", keyedRead(200, 1, 2), nil, check.DeletedKeyBack},
		{"older value after it", keyedRead(200, 2), func(k *history) {
			k.Reads = append(k.Reads, keyedRead(300, 1, 2, 3))
		}, check.DeletedKeyBack},
		{"within the minimum lag", keyedRead(50, 1, 2, 3), func(k *history) { k.MinLag = 30 }, check.RemovedEarly},
		{"while compaction is off", keyedRead(50, 1, 2, 3), func(k *history) {
			k.Disabled = []check.Span{{From: 25, To: 60}}
		}, check.RemovedEarly},
		{"superseded by an aborted record", keyedRead(50, 1, 3), func(k *history) {
			k.Writes[2].Outcome = check.Failed
		}, check.LatestValueLost},
		{"aborted record delivered", keyedRead(50, 0, 2, 3), func(k *history) {
			k.Writes[2].Outcome = check.Failed
		}, check.AbortedRead},
		{"superseded by an unanswered write", keyedRead(50, 3), func(k *history) { unanswered(k, false) }, ""},
		{"which the final read lacks", keyedRead(50, 3), func(k *history) {
			unanswered(k, false)
			k.Reads[0].Final = true
		}, check.LatestValueLost},
		{"deleted by an unanswered tombstone", keyedRead(200), func(k *history) {
			unanswered(k, true)
			k.Reads[0].Final = true
		}, ""},
		{"log ends early", keyedRead(50, 2), func(k *history) { k.Reads[0].To, k.Reads[0].Last = 3, true }, check.Lost},
		{"trimmed without a limit", keyedRead(50, 2, 3), func(k *history) { k.Reads[0].LogStart = 1 }, check.Lost},
		{"trimmed by DeleteRecords", keyedRead(50, 2, 3), func(k *history) {
			k.Reads[0].LogStart = 1
			k.Deletions = []check.KeyedDeletion{{Call: 45, Offset: 1}}
		}, ""},
		{"trimmed within retention", keyedRead(50, 3), func(k *history) {
			k.Retention, k.Reads[0].From, k.Reads[0].LogStart = 30, 3, 3
		}, check.LatestValueLost},
		{"expired", keyedRead(70, 3), func(k *history) {
			k.Retention, k.Reads[0].From, k.Reads[0].LogStart = 30, 3, 3
		}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			k := keyedHistory()
			k.Reads = []check.KeyedRead{tt.read}
			if tt.change != nil {
				tt.change(k)
			}
			verdict := check.Judge(&check.History{Features: check.Features{Keyed: k}}, check.Counts{})
			if tt.want == "" {
				assert.Empty(t, verdict.Violations)
			} else if assert.NotEmpty(t, verdict.Violations) {
				assert.Equal(t, tt.want, verdict.Violations[0].Kind, verdict.Violations[0].Text)
			}
		})
	}
}

func TestRetentionMustLeaveTimeToReadATransaction(t *testing.T) {
	for readTime, violations := range map[int64]int{40: 0, 50: 1} {
		k := keyedHistory()
		k.Retention = 30
		k.ReadTime = readTime
		k.Writes[2].Transactional = true
		read := keyedRead(70, 3)
		read.From, read.LogStart = 3, 3
		k.Reads = []check.KeyedRead{read}
		verdict := check.Judge(&check.History{Features: check.Features{Keyed: k}}, check.Counts{})
		assert.Len(t, verdict.Violations, violations, "read time %d", readTime)
	}
}
