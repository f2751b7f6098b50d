package check

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	plainLog     = Partition{Topic: "payments"}
	compactedLog = Partition{Topic: "balances"}
	inputOffset  = GroupPartition{Group: "g", Partition: Partition{Topic: "input"}}
)

// validTxnHistory has a commit, an abort, a commit with a lost response, and one that never took effect.
//
//	payments  0:v1 1:commit 2:v3 3:abort 4:v5 5:commit 6:v7 7:abort
//	balances  0:v2 1:commit 2:v4 3:abort 4:v6 5:commit 6:v8 7:abort, all with one key
func validTxnHistory() *TxnHistory {
	h := &TxnHistory{Logs: []TxnLog{
		{Partition: plainLog, Records: []Record{{0, 1}, {4, 5}}, LastStable: 8, HighWatermark: 8},
		{Partition: compactedLog, Compacted: true, Records: []Record{{4, 6}}, LastStable: 8, HighWatermark: 8},
	}}
	for i, commit := range []Outcome{OK, "", Unknown, Unknown} {
		n := int64(i)
		h.Txns = append(h.Txns, Txn{ID: "t", ProducerID: 7, Commit: commit, CommitCall: 100*n + 50, CommitReturn: 100*n + 60,
			Input: &TxnInput{inputOffset, []int64{0, 10, 10, 30}[i], 10*n + 10},
			Writes: []TxnWrite{
				{Partition: plainLog, Offset: 2 * n, Values: []Value{Value(2*n + 1)}},
				{Partition: compactedLog, Offset: 2 * n, Values: []Value{Value(2*n + 2)}, Keys: []string{"k"}},
			}})
		h.Logs[0].Markers = append(h.Logs[0].Markers, TxnMarker{2*n + 1, 7})
	}
	h.Reads = []CommittedRead{
		{Partition: plainLog, Call: 20, Return: 30, HighWatermark: NoMark},
		{Partition: plainLog, Call: 120, Return: 130, To: 2, Records: []Record{{0, 1}}, LastStable: 2, HighWatermark: 3},
		{Partition: compactedLog, Call: 170, Return: 180, To: 4, Records: []Record{{0, 2}}, LastStable: 4, HighWatermark: 4},
		{Partition: plainLog, Call: 270, Return: 280, From: 2, To: 6, Records: []Record{{4, 5}}, LastStable: 6,
			HighWatermark: 6},
		{Partition: plainLog, Call: 290, Return: 295, LastStable: 6, HighWatermark: NoMark},
	}
	h.Offsets = []OffsetRead{
		{GroupPartition: inputOffset, Call: 61, Return: 62, Offset: -1, Txn: -1},
		{GroupPartition: inputOffset, Call: 190, Return: 195, Stable: true, Offset: 10, Txn: 0},
		{GroupPartition: inputOffset, Call: 500, Return: 510, Stable: true, Offset: 30, Txn: 2},
	}
	return h
}

func TestValidTransactionsPassAndSurviveEncoding(t *testing.T) {
	h := &History{Transactions: validTxnHistory()}
	v := Judge(h, Counts{})
	require.True(t, v.OK(), "%s", v)
	require.Equal(t, Counts{TxnsCommitted: 2, TxnsAborted: 2, TxnsUnknown: 2, CommittedReads: 5, Compacted: 1}, v.Counts)

	var file bytes.Buffer
	require.NoError(t, Encode(&file, h))
	back, err := Decode(&file)
	require.NoError(t, err)
	require.Equal(t, h, back)
}

func TestDeletedRecordsOfTransactionsAreNotLost(t *testing.T) {
	h := validTxnHistory()
	l := &h.Logs[0]
	l.Start, l.Deleted, l.Records, l.Markers = 4, 4, l.Records[1:], l.Markers[2:]
	v := Judge(&History{Transactions: h}, Counts{})
	require.True(t, v.OK(), "%s", v)
}

func TestTransactionViolations(t *testing.T) {
	for _, x := range []struct {
		name   string
		want   ViolationKind
		mutate func(h *TxnHistory)
	}{
		{"commit on one partition only", NotAtomic, func(h *TxnHistory) { h.Logs[0].Records = h.Logs[0].Records[1:] }},
		{"unknown outcome applied in part", NotAtomic, func(h *TxnHistory) { h.Logs[1].Records = []Record{{6, 8}} }},
		{"offset without its records", NotAtomic, func(h *TxnHistory) { h.Offsets[2].Offset, h.Offsets[2].Txn = 40, 3 }},
		{"records without their offset", NotAtomic, func(h *TxnHistory) { h.Offsets[2].Offset, h.Offsets[2].Txn = 10, 0 }},
		{"stable offset misses a commit", NotAtomic, func(h *TxnHistory) { h.Offsets[0].Stable = true }},
		{"aborted value supersedes a key", NotAtomic, func(h *TxnHistory) { h.Logs[1].Records = nil }},
		{"log starts past what was deleted", NotAtomic, func(h *TxnHistory) {
			h.Logs[0].Start, h.Logs[0].Deleted, h.Logs[0].Records = 6, 2, nil
		}},
		{"acknowledged commit vanishes", Lost, func(h *TxnHistory) { h.Txns[3].Commit = OK }},
		{"aborted record is fetched", AbortedRead, func(h *TxnHistory) { h.Reads[3].Records = []Record{{2, 3}, {4, 5}} }},
		{"aborted record at the end", AbortedRead, func(h *TxnHistory) { h.Logs[1].Records = []Record{{2, 4}, {4, 6}} }},
		{"rejected commit is applied", AbortedRead, func(h *TxnHistory) { h.Txns[2].Commit = Failed }},
		{"record is read before its commit", AbortedRead, func(h *TxnHistory) { h.Txns[2].CommitCall = 285 }},
		{"aborted offset is read", AbortedRead, func(h *TxnHistory) { h.Offsets[1].Offset, h.Offsets[1].Txn = 20, 1 }},
		{"fetch skips a committed record", NotASlice, func(h *TxnHistory) { h.Reads[3].Records = nil }},
		{"key is compacted too early", NotASlice, func(h *TxnHistory) { h.Reads[2].Records = nil }},
		{"record is stored twice", Moved, func(h *TxnHistory) { h.Logs[0].Records = []Record{{0, 1}, {4, 5}, {6, 5}} }},
		{"unknown record", Phantom, func(h *TxnHistory) { h.Reads[1].Records[0].Value = 99 }},
		{"unknown offset", Phantom, func(h *TxnHistory) { h.Offsets[1].Txn = 99 }},
		{"fenced producer commits", ZombieCommit, func(h *TxnHistory) { h.Txns[2].Fenced = true }},
		{"input is consumed twice", Reprocessed, func(h *TxnHistory) { h.Txns[2].Input.From = 0 }},
		{"stable before the commit", UnstableRead, func(h *TxnHistory) { h.Reads[0].LastStable = 1 }},
		{"stable before the abort marker", UnstableRead, func(h *TxnHistory) { h.Reads[1].LastStable = 3 }},
		{"last stable offset goes back", MarkRegressed, func(h *TxnHistory) { h.Reads[4].LastStable = 4 }},
		{"fetch passes the last stable offset", BeyondMark, func(h *TxnHistory) { h.Reads[1].To = 3 }},
		{"transaction never ends", Hanging, func(h *TxnHistory) { h.Logs[0].LastStable = 6 }},
		{"final log is missing", Malformed, func(h *TxnHistory) { h.Logs = h.Logs[:1] }},
	} {
		t.Run(x.name, func(t *testing.T) {
			h := validTxnHistory()
			x.mutate(h)
			v := Judge(&History{Transactions: h}, Counts{})
			require.True(t, slices.ContainsFunc(v.Violations, func(w Violation) bool { return w.Kind == x.want }), "%s", v)
		})
	}
}
