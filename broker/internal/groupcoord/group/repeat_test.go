package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func simpleCommit(offset int64) Commit { return Commit{Generation: -1, Offsets: offsetsAt(0, offset)} }

func TestOnlyACommitThatChangesNothingIsNotWritten(t *testing.T) {
	five, six := simpleCommit(5), simpleCommit(6)
	with := func(change func(*Offset)) Commit {
		c := simpleCommit(5)
		change(&c.Offsets[0])
		return c
	}
	both := Commit{Generation: -1, Offsets: append(offsetsAt(0, 5), offsetsAt(1, 5)...)}
	elsewhere := Commit{Generation: -1, Offsets: offsetsAt(1, 7)}
	deletion := DeleteOffsets{Parts: []Part{partT}}
	const answered, waits, writes = "is answered", "waits", "writes"
	for name, tc := range map[string]struct {
		durable, inFlight []Event // after a commit of 5
		commit            Commit
		want              string
	}{
		"unchanged":                      {nil, nil, five, answered},
		"another offset":                 {nil, nil, six, writes},
		"other metadata":                 {nil, nil, with(func(o *Offset) { o.Metadata = "x" }), writes},
		"another leader epoch":           {nil, nil, with(func(o *Offset) { o.LeaderEpoch = 3 }), writes},
		"a retention of its own":         {nil, nil, with(func(o *Offset) { o.Expires = 9 }), writes},
		"a recreated topic":              {nil, nil, with(func(o *Offset) { o.TopicID = idU }), writes},
		"one more partition":             {nil, nil, both, writes},
		"its original in flight":         {nil, []Event{six}, six, waits},
		"back behind a commit in flight": {nil, []Event{six}, five, writes},
		"another partition in flight":    {nil, []Event{elsewhere}, five, answered},
		"a deletion in flight":           {nil, []Event{deletion}, five, writes},
		"a deletion behind its original": {nil, []Event{six, deletion}, six, writes},
		"a transaction in flight":        {nil, []Event{txnCommit(1, 1, 6)}, five, writes},
		"an open transaction":            {[]Event{txnCommit(1, 1, 6)}, nil, five, writes},
		"a marker in flight":             {[]Event{txnCommit(1, 1, 6)}, []Event{endTxn(1, 1, true)}, five, writes},
		"a superseded transaction":       {[]Event{txnCommit(1, 1, 6), five}, nil, five, answered},
	} {
		t.Run(name, func(t *testing.T) {
			w := newCrowd(t, 1<<20)
			for _, ev := range append([]Event{five}, tc.durable...) {
				w.step("g", ev)
				w.durable(len(w.log))
			}
			for _, ev := range tc.inFlight {
				w.step("g", ev)
			}
			before := len(w.log)
			tc.commit.Token = 9
			w.step("g", tc.commit)
			require.Equal(t, tc.want == writes, len(w.log) > before)
			require.Equal(t, tc.want == answered, len(w.was) > 0)
			if tc.want == waits {
				w.durable(before)
			}
			if tc.want != writes {
				require.Contains(t, w.was, Reply{9, RepeatResult{CommitResult{[]Kind{OK}}}})
			}
			w.step("", endTxn(1, 1, true))
			w.durable(len(w.log))
			want := tc.commit.Offsets[0]
			want.Committed = 1
			got, _ := w.c.Store().Offset("g", want.Part())
			require.Equal(t, want, got)
			require.Zero(t, w.c.room.queued)
		})
	}
}

func TestARepeatedCommitIsFenced(t *testing.T) {
	a := activeGroup(t, "consumer", subscribing("t"))
	commit := func(member string, generation int32) Result {
		a.step("g", Commit{MemberID: member, Generation: generation, Offsets: offsetsAt(0, 0)})
		return a.answer
	}
	require.Equal(t, RepeatResult{CommitResult{[]Kind{OK}}}, commit("a", 1))
	require.Equal(t, CommitResult{[]Kind{IllegalGeneration}}, commit("a", 0))
	require.Equal(t, CommitResult{[]Kind{UnknownMember}}, commit("b", 1))
	require.Equal(t, CommitResult{[]Kind{UnknownMember}}, commit("", -1))
}

func TestARepeatThatWaitsFailsWithItsOriginal(t *testing.T) {
	w := newCrowd(t, 1<<20)
	w.step("g", simpleCommit(5))
	w.step("g", simpleCommit(5))
	refusal := Reply{0, CommitResult{[]Kind{NotCoordinator}}}
	require.Equal(t, []Effect{refusal, refusal}, w.c.Stop(nil))
}

func TestARepeatedOffsetOutlivesItsCoordinator(t *testing.T) {
	a := &asker{t: t, now: Now{1, 1}}
	a.begin(NewStore())
	a.step("g", simpleCommit(5))
	a.now.Wall += (30 * time.Minute).Milliseconds()
	a.step("g", simpleCommit(5))
	restored, err := Restore(a.c.Store().Snapshot())
	require.NoError(t, err)
	a.begin(restored)
	require.Equal(t, []string{"t"}, a.topicsAfter(7*day+29*time.Minute))
	require.Empty(t, a.topicsAfter(7*day+30*time.Minute))
}

// TestARepeatedOffsetExpiresOnTime compares the expiry with Kafka's, which stores every commit. It may be late only
// after a restart, and by less than a repeatPeriod.
func TestARepeatedOffsetExpiresOnTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		retention := rapid.SampledFrom([]time.Duration{time.Minute, time.Hour, 7 * day}).Draw(t, "retention")
		ownRetention := rapid.Bool().Draw(t, "the request names the retention")
		cfg := DefaultConfig()
		if !ownRetention {
			cfg.Retention = retention
		}
		a := &asker{t: t, now: Now{1, 1}}
		var earliest, latest int64 // when the offset may and must be gone
		restart := func(*rapid.T) {
			store := NewStore()
			for _, record := range a.log {
				require.NoError(t, store.Apply(record))
			}
			if a.c != nil {
				require.Equal(t, store.Snapshot(), a.c.Store().Snapshot())
			}
			a.c, _ = NewCoordinator(a.now, cfg, store, nil)
			latest = min(earliest+repeatPeriod.Milliseconds(), a.now.Wall+retention.Milliseconds())
		}
		restart(t)
		t.Repeat(map[string]func(*rapid.T){
			"restart": restart,
			"commit": func(t *rapid.T) {
				commit := simpleCommit(5)
				earliest = a.now.Wall + retention.Milliseconds()
				latest = earliest
				if ownRetention {
					commit.Offsets[0].Expires = earliest
				}
				a.step("g", commit)
			},
			"wait": func(t *rapid.T) {
				steps := []time.Duration{5 * time.Second, 50 * time.Second, 25 * time.Minute, retention - time.Second}
				a.now.Wall += rapid.SampledFrom(steps).Draw(t, "for").Milliseconds()
			},
			"expire": func(t *rapid.T) {
				a.carryOut(a.c.Expire(a.now, nil))
				_, kept := a.c.Store().Offset("g", partT)
				require.True(t, kept || a.now.Wall >= earliest, "it expired early")
				require.True(t, !kept || a.now.Wall < latest, "it expired late")
			},
		})
	})
}

func TestAnIdleGroupWritesOnceAnHourAndShowsEveryCommit(t *testing.T) {
	a := &asker{t: t, now: Now{1, 1}}
	a.begin(NewStore())
	var shown int64
	a.c.Store().Observe(func(c Change) { shown = c.Offset.Committed })
	for ; a.now.Wall < (3 * time.Hour).Milliseconds(); a.now.Wall += 5000 {
		a.step("g", simpleCommit(5))
		require.Equal(t, a.now.Wall, shown)
	}
	require.Len(t, a.log, 3)
}

// commitKinds returns the outcome of a commit, whether it was written or was a repeat.
func commitKinds(r Result) []Kind {
	repeat, isRepeat := r.(RepeatResult)
	if isRepeat {
		return repeat.Kinds
	}
	return r.(CommitResult).Kinds
}
