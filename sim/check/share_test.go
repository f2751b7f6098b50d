package check

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var jobs = Partition{Topic: "jobs"}

// validShares has two records. Member a accepts the first and releases the second, which b then accepts.
func validShares() *ShareHistory {
	deliver := func(member string, offset int64, count int16, at int64) ShareDelivery {
		return ShareDelivery{Group: "g", Member: member, Partition: jobs, Offset: offset, Value: Value(offset + 1),
			Count: count, Call: at, Return: at + 1, HeldUntil: at + 10}
	}
	ack := func(member string, offset int64, t ShareAckType, at int64) ShareAck {
		return ShareAck{Group: "g", Member: member, Partition: jobs, Offset: offset, Type: t, Outcome: OK, Call: at,
			Return: at + 1}
	}
	return &ShareHistory{
		Complete:   true,
		Groups:     []ShareGroup{{Name: "g", DeliveryLimit: 3, Drained: true, Began: 5, LockMax: 50}},
		Writes:     []ShareWrite{{Partition: jobs, Call: 1, Return: 2, Values: []Value{1, 2}}},
		Deliveries: []ShareDelivery{deliver("a", 0, 1, 10), deliver("a", 1, 1, 10), deliver("b", 1, 2, 30)},
		Acks:       []ShareAck{ack("a", 0, ShareAccept, 20), ack("a", 1, ShareRelease, 20), ack("b", 1, ShareAccept, 40)},
		Offsets:    []ShareOffsetRead{{Group: "g", Partition: jobs, Call: 25, Return: 26, Start: 1, Lag: 1}},
	}
}

func requireShareViolation(t *testing.T, s *ShareHistory, want ViolationKind) {
	t.Helper()
	var v Verdict
	checkShares(&History{Features: Features{Shares: s}}, &v)
	if want == "" {
		require.Empty(t, v.Violations)
		return
	}
	require.True(t, slices.ContainsFunc(v.Violations, func(x Violation) bool { return x.Kind == want }), "%v", &v)
}

type shareCase struct {
	name   string
	change func(*ShareHistory)
	want   ViolationKind
}

func runShareCases(t *testing.T, cases []shareCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			s := validShares()
			c.change(s)
			requireShareViolation(t, s, c.want)
		})
	}
}

func TestShareDeliveries(t *testing.T) {
	runShareCases(t, []shareCase{
		{"valid", func(*ShareHistory) {}, ""},
		{"valid without requests", func(s *ShareHistory) { s.Complete = false }, ""},
		{"a value that nobody wrote", func(s *ShareHistory) { s.Deliveries[0].Value = 9 }, Phantom},
		{"the value of another offset", func(s *ShareHistory) { s.Deliveries[0].Value = 2 }, Moved},
		{"aborted, read_uncommitted", func(s *ShareHistory) { s.Writes[0].Commit = Failed }, ""},
		{"aborted, read_committed", func(s *ShareHistory) {
			s.Writes[0].Commit, s.Groups[0].ReadCommitted = Failed, true
		}, AbortedRead},
		{"older than a group that starts at the end", func(s *ShareHistory) { s.Groups[0].Latest = true }, ShareBeforeStart},
		{"below a reset", func(s *ShareHistory) { s.Groups[0].Starts = map[int32]int64{0: 1} }, ShareBeforeStart},
		{"after a reject", func(s *ShareHistory) { s.Acks[1].Type = ShareReject }, ShareRedelivered},
		{"after a reject without a response", func(s *ShareHistory) {
			s.Acks[1].Type, s.Acks[1].Outcome = ShareReject, Unknown
		}, ""},
		{"while held", func(s *ShareHistory) { s.Deliveries[1].HeldUntil = 35 }, ShareTwoHolders},
		{"while held at a former leader", func(s *ShareHistory) {
			s.Deliveries[1].HeldUntil, s.Deliveries[2].LeaderEpoch = 35, 1
		}, ""},
		{"a release that a new leader forgot", func(s *ShareHistory) {
			s.Deliveries[2].Count, s.Deliveries[2].LeaderEpoch = 1, 1
		}, ShareCount},
		{"a count that skips", func(s *ShareHistory) { s.Deliveries[2].Count = 3 }, ShareCount},
		{"a count that skips a lost fetch", func(s *ShareHistory) {
			s.Deliveries[2].Count, s.LostFetches = 3, []ShareLostFetch{{"g", 22, 23}}
		}, ""},
		{"accepted by the former holder", func(s *ShareHistory) { s.Acks[2].Member = "a" }, ShareNotHolder},
		{"accepted after the lock expired", func(s *ShareHistory) { s.Groups[0].LockMax = 5 }, ShareNotHolder},
	})
}

func TestShareProgress(t *testing.T) {
	late := ShareWrite{Partition: Partition{Topic: "jobs", Index: 1}, Call: 50, Return: 51, Values: []Value{3}}
	latest := func(s *ShareHistory) {
		s.Groups[0].Latest, s.Groups[0].Began, s.Writes = true, 0, append(s.Writes, late)
	}
	runShareCases(t, []shareCase{
		{"never finished", func(s *ShareHistory) { s.Acks[2].Outcome = Failed }, ShareSkipped},
		{"at the delivery limit", func(s *ShareHistory) { s.Acks[2].Outcome, s.Groups[0].DeliveryLimit = Failed, 2 }, ""},
		{"a lost fetch took the last delivery", func(s *ShareHistory) {
			s.Acks[2].Outcome, s.LostFetches = Failed, []ShareLostFetch{{"g", 45, 46}}
		}, ""},
		{"a lost fetch had ended before", func(s *ShareHistory) {
			s.Acks[2].Outcome, s.LostFetches = Failed, []ShareLostFetch{{"g", 5, 6}}
		}, ShareSkipped},
		{"deleted", func(s *ShareHistory) { s.Acks[2].Outcome, s.Trims = Failed, []ShareTrim{{jobs, 45, 2}} }, ""},
		{"a partition that the group had not begun", latest, ""},
		{"a partition added between the subscription and the first delivery", func(s *ShareHistory) {
			latest(s)
			s.Added, s.Groups[0].Joined = map[int32]int64{1: 2}, 1
		}, ShareSkipped},
		{"an added partition", func(s *ShareHistory) {
			latest(s)
			s.Added = map[int32]int64{1: 45}
		}, ShareSkipped},
		{"the start passes a released record", func(s *ShareHistory) { s.Offsets[0].Start = 2 }, ShareSkipped},
		{"the start is at an accepted record", func(s *ShareHistory) { s.Offsets[0].Start = 0 }, ShareOffset},
		{"the state is gone", func(s *ShareHistory) { s.Offsets[0].Start = -1 }, ShareOffset},
		{"too little lag", func(s *ShareHistory) { s.Offsets[0].Lag = 0 }, ShareOffset},
		{"too much lag", func(s *ShareHistory) { s.Offsets[0].Lag = 2 }, ShareOffset},
	})
}

func TestShareFalsificationsAreRejected(t *testing.T) {
	for _, f := range shareFalsifications() {
		t.Run(f.Name, func(t *testing.T) {
			s := validShares()
			require.True(t, f.Apply(&History{Features: Features{Shares: s}}))
			requireShareViolation(t, s, f.Finds)
		})
	}
}
