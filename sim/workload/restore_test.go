package workload

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/sim/check"
)

// stoppedRun returns a short run that has ended, and the bucket as its stop left it.
func stoppedRun(t *testing.T) (*run, *bucketCopy) {
	s := Plain()
	s.Duration, s.Crash = 2*time.Second, CrashSettings{}
	s.Mistakes = MistakeSettings{RestoreAt: 1900 * time.Millisecond}
	r := newRun(Options{Seed: 1}, NewPlan(1, s), false)
	t.Cleanup(r.close)
	require.NoError(t, r.work())
	require.NoError(t, r.finish())
	return r, r.mistakes.backups[2]
}

func requireVerdict(t *testing.T, want string, err error) {
	t.Helper()
	if want == "" {
		require.NoError(t, err)
	} else {
		require.ErrorContains(t, err, want)
	}
}

// TestRestoreDrillRejectsFalsifiedObservations changes what clients were told, and restores the same bucket.
func TestRestoreDrillRejectsFalsifiedObservations(t *testing.T) {
	r, final := stoppedRun(t)
	orders := check.Partition{Topic: topicName}
	for _, x := range []struct {
		want    string
		falsify func(*restoreDrill)
	}{
		{"", func(*restoreDrill) {}},
		{"was acknowledged at offset", func(d *restoreDrill) { d.acked[0].offset++ }},
		{"was reused: records", func(d *restoreDrill) {
			d.acked = append(d.acked, ackedBatch{partition: orders, offset: 1 << 50, values: []check.Value{1}})
			d.removed.below = map[check.Partition]int64{orders: 1 << 51}
		}},
		{"was reused: a client", func(d *restoreDrill) {
			d.c.history.Ops = append(d.c.history.Ops, check.Op{Kind: check.ListEnd, Partition: orders, LeaderEpoch: 1 << 30})
		}},
		{"was handed out before", func(d *restoreDrill) { d.c.producerIDs = map[int64]bool{1 << 50: true} }},
		{"the topics are", func(d *restoreDrill) { delete(d.last.topics, lastTopic) }},
		{"was appended again", func(d *restoreDrill) { d.last.offsets = []int64{7, 7} }},
		{"had not been committed", func(d *restoreDrill) { d.last.commit.Offset++ }},
	} {
		t.Run(x.want, func(t *testing.T) {
			c, b := r.Crowd, *final
			b.acked = slices.Clone(b.acked)
			d := newRestoreDrill(&c, &b, r.mistakes.last, stream(1, "restore", 0))
			d.last.topics = maps.Clone(d.last.topics)
			x.falsify(d)
			requireVerdict(t, x.want, d.run())
		})
	}
}

// TestCrashRestoreMayLoseOnlyReportedRecordsOutsideTheBucket judges a log that lacks value 1 at offset 5.
func TestCrashRestoreMayLoseOnlyReportedRecordsOutsideTheBucket(t *testing.T) {
	r, final := stoppedRun(t)
	orders, gap := check.Partition{Topic: topicName}, []node.Gap{{Topic: topicName, From: 5, To: 6}}
	for _, x := range []struct {
		name    string
		gaps    []node.Gap
		stored  bool
		start   int64
		deleted int64
		want    string
	}{
		{name: "only in the WAL", gaps: gap},
		{name: "not reported", want: "was acknowledged"},
		{name: "in the bucket", gaps: gap, stored: true, want: "was acknowledged"},
		{name: "below the restored log start offset", stored: true, start: 6, want: "was acknowledged"},
		{name: "deleted by a client", stored: true, start: 6, deleted: 6},
	} {
		t.Run(x.name, func(t *testing.T) {
			d := &restoreDrill{c: &r.Crowd, snapshot: newestSnapshot(final.objects), report: node.Restored{Gaps: x.gaps},
				stored: contents{values: map[check.Value]bool{1: x.stored}}}
			d.bucketCopy = &bucketCopy{acked: []ackedBatch{{partition: orders, offset: 5, values: []check.Value{1}}},
				streams: final.streams,
				removed: removals{below: map[check.Partition]int64{orders: x.deleted}}}
			requireVerdict(t, x.want, d.judgeRecords(&restoredLog{Partition: orders, start: x.start}))
		})
	}
}

// TestCrashRestoreMayCutOnlyAnOpenTransactionAfterAGap judges value 1 at offset 5, which the bucket has.
func TestCrashRestoreMayCutOnlyAnOpenTransactionAfterAGap(t *testing.T) {
	const warning = "orders-0 is restored only below offset 4: later records could expose a transaction"
	for _, x := range []struct {
		name       string
		change     func(*restoreDrill, *restoredLog)
		restorable bool
	}{
		{"past the cut", func(*restoreDrill, *restoredLog) {}, false},
		{"in a data object", func(d *restoreDrill, _ *restoredLog) { d.stored.uploaded[1] = true }, true},
		{"without a warning", func(d *restoreDrill, _ *restoredLog) { d.report.Warnings = nil }, true},
		{"in another partition", func(_ *restoreDrill, log *restoredLog) { log.Index = 1 }, true},
		{"without a gap before the cut", func(d *restoreDrill, _ *restoredLog) { d.report.Gaps[0].From = 4 }, true},
		{"without an open transaction", func(_ *restoreDrill, log *restoredLog) { log.markers[0].Offset = 1 }, true},
		{"below the cut", func(d *restoreDrill, _ *restoredLog) {
			d.report.Warnings[0] = "orders-0 is restored only below offset 6"
		}, true},
		{"in a repeated restore without a warning", func(d *restoreDrill, _ *restoredLog) {
			d.report.Snapshot = "the first attempt's"
			d.report.Warnings = nil
		}, true},
	} {
		t.Run(x.name, func(t *testing.T) {
			d := &restoreDrill{
				bucketCopy: &bucketCopy{objects: map[string][]byte{"snapshot": {1}}},
				stored:     contents{values: map[check.Value]bool{1: true}, uploaded: map[check.Value]bool{}},
				report: node.Restored{
					Snapshot: "snapshot", Warnings: []string{warning}, Gaps: []node.Gap{{Topic: "orders", From: 2, To: 9}},
				},
			}
			log := &restoredLog{Partition: check.Partition{Topic: "orders"}, markers: []check.TxnMarker{{Offset: 9}}}
			x.change(d, log)
			require.Equal(t, x.restorable, d.isRestorable(log, 5, 1))
		})
	}
}

// TestCrashRestoreKeepsTheNewestUploadedOffset judges each offset against a backup at time 50 that has offset 2.
func TestCrashRestoreKeepsTheNewestUploadedOffset(t *testing.T) {
	r, final := stoppedRun(t)
	commits := []*check.Op{
		{Offset: 1, Outcome: check.OK, Call: 10, Return: 11}, {Offset: 2, Outcome: check.OK, Call: 20, Return: 21},
		{Offset: 3, Outcome: check.OK, Call: 30, Return: 31}, {Offset: 4, Outcome: check.Failed, Call: 40, Return: 41},
		{Offset: 5, Outcome: check.Unknown, Call: 1, Return: check.NoReturn},
		{Offset: 6, Outcome: check.OK, Call: 60, Return: 61},
	}
	d := &restoreDrill{c: &r.Crowd, bucketCopy: &bucketCopy{at: 50}, snapshot: newestSnapshot(final.objects),
		stored: contents{commits: map[int64]bool{2: true}}}
	const stale, phantom = "was committed later", "had not been committed"
	verdicts := map[int64]string{-1: stale, 1: stale, 2: "", 3: "", 4: phantom, 5: "", 6: phantom, 7: phantom}
	for offset, want := range verdicts {
		requireVerdict(t, want, d.judgeGroupOffset(commits, offset))
	}
}

// TestCrashRestoreShowsOnlyCommittedTransactions judges a log with value 1 at offset 0, backed up at time 50.
func TestCrashRestoreShowsOnlyCommittedTransactions(t *testing.T) {
	for _, x := range []struct {
		name      string
		commit    check.Outcome
		call      int64
		delivered bool
		marker    int64 // there is a gap from offset 2 to 9
		want      string
	}{
		{"committed", check.OK, 40, true, 1, ""},
		{"aborted", "", 0, true, 9, "had not committed"},
		{"committed after the backup", check.OK, 60, true, 9, "had not committed"},
		{"hidden", check.OK, 40, false, 1, "was not delivered"},
		{"never ended", check.OK, 40, false, -1, "was not delivered"},
		{"aborted after its marker was lost", check.OK, 40, false, 9, ""},
	} {
		t.Run(x.name, func(t *testing.T) {
			d := &restoreDrill{bucketCopy: &bucketCopy{at: 50}, report: node.Restored{Gaps: []node.Gap{{From: 2, To: 9}}}}
			txns := []check.Txn{{Commit: x.commit, CommitCall: x.call, Writes: []check.TxnWrite{{Values: []check.Value{1}}}}}
			log := &restoredLog{values: map[int64]check.Value{0: 1}, markers: []check.TxnMarker{{Offset: x.marker}}}
			requireVerdict(t, x.want, d.judgeCommitted(txns, log, map[check.Value]bool{1: x.delivered}))
		})
	}
}
