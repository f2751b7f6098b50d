package group

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// consumerRig drives the group "g", whose topic "t" has two partitions.
type consumerRig struct{ *asker }

func newConsumerRig(t *testing.T) consumerRig {
	r := consumerRig{&asker{t: t, now: Now{1, 1}}}
	r.reload()
	return r
}

func (r consumerRig) reload() {
	r.restart()
	r.c.SetCatalog(NewCatalog([]Topic{{"t", idT, 2}}, nil))
}

func ofT(partitions ...int32) []TopicPartitions {
	if len(partitions) == 0 {
		return []TopicPartitions{}
	}
	return []TopicPartitions{{TopicID: idT, Partitions: partitions}}
}

func joining(id, instance string) ConsumerHeartbeat {
	return ConsumerHeartbeat{
		MemberID: id, InstanceID: instance, RebalanceTimeout: 20 * time.Second, Topics: []string{"t"}, Owned: ofT(),
	}
}

func beating(id string, epoch int32, owned []TopicPartitions) ConsumerHeartbeat {
	return ConsumerHeartbeat{MemberID: id, Epoch: epoch, RebalanceTimeout: -1, Owned: owned}
}

func (r consumerRig) expect(e ConsumerHeartbeat, epoch int32, assignment []TopicPartitions) {
	r.step("g", e)
	want := ConsumerHeartbeatResult{Epoch: epoch, Assignment: assignment}
	if epoch > 0 {
		want.Interval = 5 * time.Second
	}
	require.Equal(r.t, want, r.answer)
}

func (r consumerRig) refusal(e ConsumerHeartbeat) Kind {
	r.step("g", e)
	return r.answer.(ConsumerHeartbeatResult).Kind
}

func (r consumerRig) is(groupType Type, state State) {
	require.Equal(r.t, []Listed{{"g", "consumer", state, groupType}}, r.c.List())
}

func TestAPartitionMovesOnlyAfterItsOwnerReleasesIt(t *testing.T) {
	r := newConsumerRig(t)
	r.expect(joining("a", ""), 1, ofT(0, 1))
	r.expect(joining("b", ""), 2, ofT())
	r.expect(beating("a", 1, nil), 1, ofT(0))
	r.expect(beating("b", 2, nil), 2, nil)
	r.is(Consumer, Reconciling)
	r.expect(beating("a", 1, ofT(0)), 2, nil)
	r.expect(beating("b", 2, nil), 2, ofT(1))
	r.is(Consumer, Stable)

	records := len(r.log)
	r.reload()
	r.expect(beating("a", 2, nil), 2, nil)
	require.Len(t, r.log, records, "a stable group writes nothing, even at a new coordinator")

	r.step("g", Delete{})
	require.Equal(t, DeleteResult{NonEmpty}, r.answer)
	r.expect(beating("a", LeaveEpoch, nil), LeaveEpoch, nil)
	r.is(Consumer, Assigning)
	r.pass(45 * time.Second)
	r.is(Consumer, Empty)
	r.step("g", Delete{})
	require.Empty(t, r.c.List())
}

func TestAResponseWaitsForTheRecordOfAnotherMember(t *testing.T) {
	r := newConsumerRig(t)
	r.expect(joining("a", ""), 1, ofT(0, 1))
	out := r.c.Step(r.now, "g", joining("b", ""), nil)
	out = r.c.Step(r.now, "g", beating("b", 2, nil), out)
	require.Len(t, out, 1)
	require.IsType(t, Persist{}, out[0])
	aborted := Reply{0, ConsumerHeartbeatResult{Kind: NotCoordinator}}
	require.Equal(t, []Effect{aborted, aborted}, r.c.Stop(nil))
}

func TestAMemberThatDoesNotRevokeInTimeIsRemoved(t *testing.T) {
	r := newConsumerRig(t)
	r.expect(joining("a", ""), 1, ofT(0, 1))
	r.expect(joining("b", ""), 2, ofT())
	r.expect(beating("a", 1, nil), 1, ofT(0))
	r.reload()
	r.pass(19 * time.Second)
	r.expect(beating("a", 1, nil), 1, nil)
	r.pass(time.Second)
	require.Equal(t, UnknownMember, r.refusal(beating("a", 1, nil)))
	r.expect(beating("b", 2, nil), 4, ofT(0, 1))
}

func TestHeartbeatRefusals(t *testing.T) {
	r := newConsumerRig(t)
	require.Equal(t, NotFound, r.refusal(beating("a", 1, nil)))
	r.expect(joining("a", "i"), 1, ofT(0, 1))
	r.expect(joining("b", ""), 2, ofT())
	r.c.cfg.MaxMembers = 2
	for name, tc := range map[string]struct {
		e    ConsumerHeartbeat
		want Kind
	}{
		"unknown member":     {beating("c", 1, nil), UnknownMember},
		"future epoch":       {beating("a", 2, nil), FencedEpoch},
		"old epoch":          {beating("b", 1, ofT()), FencedEpoch},
		"instance in use":    {joining("c", "i"), UnreleasedInstance},
		"another's instance": {ConsumerHeartbeat{MemberID: "b", InstanceID: "i", Epoch: 2}, FencedInstance},
		"full":               {joining("c", ""), GroupFull},
		"assignor":           {ConsumerHeartbeat{MemberID: "b", Assignor: "sticky"}, UnsupportedAssignor},
		"regex":              {ConsumerHeartbeat{MemberID: "b", Regex: new("a)(b")}, InvalidRegex},
		"long regex":         {ConsumerHeartbeat{MemberID: "b", Regex: new(strings.Repeat("a", regexMax+1))}, InvalidRegex},
		"costly regex":       {ConsumerHeartbeat{MemberID: "b", Regex: new(strings.Repeat("a{999}", 99))}, InvalidRegex},
		"oversized":          {ConsumerHeartbeat{MemberID: "b", Rack: strings.Repeat("a", 4<<20)}, RecordTooLarge},
	} {
		require.Equal(t, tc.want, r.refusal(tc.e), name)
	}
	require.Len(t, r.log, 2)
}

func TestAStaticMemberKeepsItsPartitionsAcrossARestart(t *testing.T) {
	r := newConsumerRig(t)
	r.expect(joining("a", "i"), 1, ofT(0, 1))
	r.expect(beating("a", StaticLeaveEpoch, nil), StaticLeaveEpoch, nil)
	r.reload()
	r.expect(joining("b", "i"), 1, ofT(0, 1))
	require.Equal(t, UnknownMember, r.refusal(beating("a", 1, nil)))
}

func TestARegexFollowsTopicChanges(t *testing.T) {
	r := newConsumerRig(t)
	r.expect(ConsumerHeartbeat{MemberID: "a", Regex: new("t|tu"), Owned: ofT()}, 1, ofT(0, 1))
	r.c.SetCatalog(NewCatalog([]Topic{{"at", [16]byte{1}, 1}, {"t", idT, 3}, {"tu", idU, 1}, {"tv", [16]byte{2}, 1}}, nil))
	u := []TopicPartitions{{TopicID: idU, Partitions: []int32{0}}}
	r.expect(beating("a", 1, nil), 2, append(ofT(0, 1, 2), u...))
	r.expect(beating("a", 1, ofT(0, 1)), 2, append(ofT(0, 1, 2), u...)) // the last response was lost
	r.c.SetCatalog(NewCatalog([]Topic{{"tu", idU, 1}}, nil))
	r.expect(beating("a", 2, nil), 2, u)
	r.expect(beating("a", 2, u), 3, nil)
	r.step("g", DeleteOffsets{Parts: []Part{{Topic: "tu"}, {Topic: "tv"}}})
	require.Equal(t, DeleteOffsetsResult{OK, []Kind{Subscribed, OK}}, r.answer)
}

func TestOffsetRequestsCheckTheMemberEpoch(t *testing.T) {
	r := newConsumerRig(t)
	r.expect(joining("a", ""), 1, ofT(0, 1))
	offsets := []Offset{{Topic: "t"}, {Topic: "u"}}
	for _, tc := range []struct {
		member        string
		epoch         int32
		v9            bool
		commit, fetch Kind
	}{
		{"a", 1, true, OK, OK}, {"a", 2, true, StaleEpoch, StaleEpoch}, {"a", 1, false, UnsupportedVersion, OK},
		{"b", 1, true, UnknownMember, UnknownMember}, {"", -1, true, UnknownMember, OK},
	} {
		r.step("g", Commit{MemberID: tc.member, Generation: tc.epoch, MemberEpochs: tc.v9, Offsets: offsets})
		require.Equal(t, CommitResult{[]Kind{tc.commit, tc.commit}}, r.answer, "%+v", tc)
		require.Equal(t, tc.fetch, r.c.ValidateFetch("g", tc.member, tc.epoch), "%+v", tc)
	}
	require.Equal(t, []string{"t"}, r.topicsAfter(8*day))
	r.expect(beating("a", LeaveEpoch, nil), LeaveEpoch, nil)
	require.Equal(t, []string{"t"}, r.topicsAfter(14*day))
	require.Empty(t, r.topicsAfter(15*day))
	require.Empty(t, r.c.List())
}

func TestUpgradeAndDowngrade(t *testing.T) {
	r := newConsumerRig(t)
	join := Join{FreshID: "old", SessionTimeout: time.Minute, ProtocolType: "consumer",
		Protocols: []Protocol{{"range", subscribing("t")}}}
	assignment := func(p ...int32) []byte { return encodeAssignment([]TopicPartitions{{Topic: "t", Partitions: p}}) }
	r.step("g", join)
	r.step("g", Sync{MemberID: "old", Generation: 1, Assignments: []Assignment{{"old", assignment(0, 1)}}})
	require.Equal(t, UnsupportedAssignor, r.refusal(ConsumerHeartbeat{MemberID: "new", Assignor: "x"}))
	r.is(Classic, Stable)

	r.expect(joining("new", ""), 3, ofT())
	r.step("g", Heartbeat{MemberID: "old", Generation: 1})
	require.Equal(t, HeartbeatResult{RebalanceInProgress}, r.answer)
	join.MemberID = "old"
	r.step("g", join)
	r.step("g", Sync{MemberID: "old", Generation: 3})
	require.Equal(t, SyncResult{OK, "consumer", "range", assignment(0)}, r.answer)
	r.expect(beating("new", 3, nil), 3, ofT(1))
	r.is(Consumer, Stable)

	r.expect(beating("new", LeaveEpoch, nil), LeaveEpoch, nil)
	r.is(Classic, PreparingRebalance)
	r.reload()
	r.is(Classic, PreparingRebalance)
	r.step("g", join)
	require.Equal(t, "old", r.answer.(JoinResult).Leader)
}

func TestADowngradeReusesNoEpochOfAMemberThatLeft(t *testing.T) {
	r := newConsumerRig(t)
	join := Join{FreshID: "old", SessionTimeout: time.Minute, ProtocolType: "consumer",
		Protocols: []Protocol{{"range", subscribing("t")}}}
	r.step("g", join)
	r.step("g", Sync{MemberID: "old", Generation: 1})
	r.step("g", joining("new", ""))
	shown := r.answer.(ConsumerHeartbeatResult).Epoch
	r.step("g", beating("new", LeaveEpoch, nil))
	r.is(Classic, PreparingRebalance)

	join.MemberID = "old"
	r.step("g", join)
	require.Greater(t, r.answer.(JoinResult).Generation, shown)
}

func TestAnUpgradeFailsOnlyAJoinThatWaitsForOtherMembers(t *testing.T) {
	classic := func(id, fresh string) Join {
		return Join{MemberID: id, FreshID: fresh, SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
			ProtocolType: "consumer", Protocols: []Protocol{{"range", subscribing("t")}}}
	}
	for _, otherLeaves := range []bool{false, true} {
		r := newConsumerRig(t)
		r.step("g", classic("", "old"))
		r.step("g", classic("", "other"))
		r.step("g", classic("old", ""))
		r.step("g", Sync{MemberID: "old", Generation: 2})
		r.is(Classic, Stable)
		if otherLeaves {
			r.step("g", Leave{Members: []Leaver{{MemberID: "other"}}})
		}
		rejoin := classic("old", "")
		rejoin.Token = 7
		out := r.c.Step(r.now, "g", joining("new", ""), r.c.Step(r.now, "g", rejoin, nil))
		if !otherLeaves {
			require.Contains(t, out, Reply{7, failedJoin(RebalanceInProgress, "old")})
			continue
		}
		var durable []Effect
		for _, e := range out {
			_, early := e.(Reply)
			require.False(t, early, "no generation is announced before it is durable")
			if p, ok := e.(Persist); ok {
				durable = r.c.Step(r.now, "g", Persisted{p.ID}, durable)
			}
		}
		require.Contains(t, durable, Reply{7, JoinResult{
			Generation: 3, ProtocolType: "consumer", Protocol: "range", Leader: "old", MemberID: "old",
			Members: []JoinMember{{"old", "", subscribing("t")}},
		}})
		r.step("g", Sync{MemberID: "old", Generation: 3})
		require.Equal(t, SyncResult{Kind: RebalanceInProgress}, r.answer)
	}
}

func TestAGroupWithACustomAssignorIsNotUpgraded(t *testing.T) {
	r := newConsumerRig(t)
	r.step("g", Join{FreshID: "old", SessionTimeout: time.Minute, ProtocolType: "consumer",
		Protocols: []Protocol{{"stream", subscribing("t")}}})
	withUserData := []byte{0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 42}
	r.step("g", Sync{MemberID: "old", Generation: 1, Assignments: []Assignment{{"old", withUserData}}})
	require.Equal(t, NotFound, r.refusal(joining("new", "")))
	r.is(Classic, Stable)
}

func TestARecordThatReplacesAStaticMemberStaysWithinTheLimit(t *testing.T) {
	r := newConsumerRig(t)
	r.c.cfg.MaxRecordBytes = 8000
	r.c.SetCatalog(NewCatalog(nil, nil))
	old := strings.Repeat("a", 7500)
	r.expect(joining(old, "i"), 1, ofT())
	r.expect(beating(old, StaticLeaveEpoch, nil), StaticLeaveEpoch, nil)
	r.c.SetCatalog(NewCatalog([]Topic{{"t", idT, 700}}, nil))
	require.Equal(t, OK, r.refusal(joining("b", "i")))
	require.Equal(t, OK, r.refusal(beating("b", 2, ofT())))
	require.Len(t, r.c.Store().groups["g"].consumers.members["b"].assigned, 700)
	for _, record := range r.log {
		require.LessOrEqual(t, len(record), r.c.cfg.MaxRecordBytes)
	}
}
