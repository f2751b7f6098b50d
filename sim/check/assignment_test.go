package check

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func clicks(indexes ...int32) []Partition {
	list := []Partition{}
	for _, i := range indexes {
		list = append(list, Partition{"clicks", i})
	}
	return list
}

// memberCall is a request with all fields that takes 1 ns. Sessions last 100 ns, and member s is static.
func memberCall(at int64, id string, request MemberRequest, epoch int32, owned []Partition) MemberCall {
	c := MemberCall{GroupMember: GroupMember{ID: id, Session: 100, Rebalance: 50}, Request: request, Call: at,
		Return: at + 1, Epoch: epoch, Owned: owned, Reported: true, Subscription: "clicks", Target: Partition{"clicks", 0}}
	if id[0] == 's' {
		c.Instance = "s"
	}
	return c
}

func (c MemberCall) given(epoch int32, assigned []Partition) MemberCall {
	c.NewEpoch, c.Assigned = epoch, assigned
	return c
}

func (c MemberCall) refused(code int16) MemberCall {
	c.Code = code
	return c
}

func (c MemberCall) unanswered() MemberCall {
	c.Return = NoReturn
	return c
}

func (c MemberCall) on(index int32) MemberCall {
	c.Target.Index = index
	return c
}

// handover has member a release partition 1 to the static member s. Both end with epoch 2.
func handover() []MemberCall {
	return []MemberCall{
		memberCall(0, "a", MemberJoin, 0, nil).given(1, clicks(0, 1)),
		memberCall(2, "s", MemberJoin, 0, nil).given(2, clicks()),
		memberCall(4, "a", MemberHeartbeat, 1, clicks(0, 1)).given(1, clicks(0)),
		memberCall(6, "a", MemberHeartbeat, 1, clicks(0)).given(2, clicks(0)),
		memberCall(8, "s", MemberHeartbeat, 2, nil).given(2, clicks(1)),
	}
}

func assignmentHistory(calls ...MemberCall) *History {
	return &History{Features: Features{Assignments: &AssignmentHistory{Calls: slices.Concat(handover(), calls)}}}
}

// requireFinds requires violations of one kind only, or none if kind is empty.
func requireFinds(t *testing.T, kind ViolationKind, v *Verdict) {
	t.Helper()
	require.Equal(t, kind == "", v.OK(), "%s", v)
	for _, found := range v.Violations {
		require.Equal(t, kind, found.Kind, "%s", v)
	}
}

func TestOwnership(t *testing.T) {
	type calls = []MemberCall
	joins := func(at int64, id string, index int32) MemberCall {
		return memberCall(at, id, MemberJoin, 0, nil).given(3, clicks(index))
	}
	leaves := func(id string, epoch int32) MemberCall { return memberCall(10, id, MemberLeave, epoch, nil) }
	beat := memberCall(10, "a", MemberHeartbeat, 2, clicks(0))
	for name, tc := range map[string]struct {
		calls
		want ViolationKind
	}{
		"owned":             {calls{joins(10, "b", 0)}, TwoOwners},
		"still revoking":    {calls{beat.given(2, clicks()), joins(50, "b", 0)}, TwoOwners},
		"revocation is due": {calls{beat.given(2, clicks()), joins(56, "b", 0)}, ""},
		"owner left":        {calls{leaves("a", -1), joins(12, "b", 0)}, ""},
		"reserved":          {calls{leaves("s", StaticLeaveEpoch), joins(12, "b", 1)}, TwoOwners},
		"instance returns":  {calls{leaves("s", StaticLeaveEpoch), joins(12, "s2", 1)}, ""},
		"leave forgotten":   {calls{leaves("s", StaticLeaveEpoch), joins(12, "s2", 1).refused(111)}, MemberLost},
		"instance in use":   {calls{joins(12, "s2", 1).refused(111)}, ""},
		"delayed release": {calls{beat.unanswered(),
			memberCall(12, "a", MemberHeartbeat, 2, clicks(0)).given(2, clicks(0, 2)), joins(14, "b", 2)}, ""},
		"delayed request owns it": {calls{beat.unanswered(), joins(14, "b", 0)}, TwoOwners},
		"expired member commits": {calls{joins(200, "b", 0), memberCall(202, "a", MemberCommit, 2, clicks(0))},
			StaleMemberServed},
	} {
		t.Run(name, func(t *testing.T) { requireFinds(t, tc.want, Judge(assignmentHistory(tc.calls...), Counts{})) })
	}
}

func TestMemberEpochs(t *testing.T) {
	type calls = []MemberCall
	a := func(at int64, request MemberRequest, epoch int32) MemberCall {
		return memberCall(at, "a", request, epoch, clicks(0))
	}
	for name, tc := range map[string]struct {
		calls
		want ViolationKind
	}{
		"fenced after it expired and joined again": {calls{a(110, MemberHeartbeat, 2).refused(25),
			memberCall(112, "a", MemberJoin, 0, nil).given(4, clicks(0)), a(114, MemberHeartbeat, 2).refused(110)}, ""},
		"goes back":             {calls{a(10, MemberHeartbeat, 2).given(1, nil)}, EpochRegressed},
		"new member is behind":  {calls{memberCall(10, "b", MemberJoin, 0, nil).given(1, nil)}, EpochRegressed},
		"forgotten":             {calls{a(10, MemberHeartbeat, 2).refused(25)}, MemberLost},
		"expired":               {calls{a(110, MemberHeartbeat, 2).refused(25)}, ""},
		"current is fenced":     {calls{a(10, MemberHeartbeat, 2).refused(110)}, MemberLost},
		"retry is fenced":       {calls{a(10, MemberHeartbeat, 1).refused(110)}, MemberLost},
		"retry is served":       {calls{a(10, MemberHeartbeat, 1).given(2, clicks(0))}, ""},
		"fenced after an error": {calls{a(10, MemberHeartbeat, 2).refused(16), a(12, MemberHeartbeat, 2).refused(110)}, ""},
		"future is served":      {calls{a(10, MemberHeartbeat, 9).given(9, nil)}, StaleMemberServed},
		"owned since":           {calls{a(10, MemberCommit, 1)}, ""},
		"owned since, refused":  {calls{a(10, MemberCommit, 1).refused(113)}, ""},
		"released since":        {calls{a(10, MemberCommit, 1).on(1)}, StaleMemberServed},
		"stale fetch":           {calls{a(10, MemberFetch, 1)}, StaleMemberServed},
		"commit after a leave":  {calls{a(10, MemberLeave, -1), a(12, MemberCommit, 2)}, StaleMemberServed},
		"described":             {calls{a(10, MemberDescribe, 2).given(2, clicks(0))}, ""},
		"described as empty":    {calls{a(10, MemberDescribe, 2).given(2, nil)}, MemberLost},
	} {
		t.Run(name, func(t *testing.T) { requireFinds(t, tc.want, Judge(assignmentHistory(tc.calls...), Counts{})) })
	}
}

func TestAFastClockShortensSessions(t *testing.T) {
	h := assignmentHistory(memberCall(45, "a", MemberHeartbeat, 2, clicks(0)).refused(25))
	requireFinds(t, MemberLost, Judge(h, Counts{}))
	h.Features.Assignments.Drift = 500_000
	requireFinds(t, "", Judge(h, Counts{}))
}

// requireFalsifiable applies each falsification to an encoded and decoded copy of a valid history.
func requireFalsifiable(t *testing.T, valid *History, falsifications []Falsification) {
	t.Helper()
	var file bytes.Buffer
	require.NoError(t, Encode(&file, valid))
	for _, f := range falsifications {
		h, err := Decode(bytes.NewReader(file.Bytes()))
		require.NoError(t, err)
		requireFinds(t, "", Judge(h, Counts{}))
		require.True(t, f.Apply(h), f.Name)
		found := func(v Violation) bool { return v.Kind == f.Finds }
		require.True(t, slices.ContainsFunc(Judge(h, Counts{}).Violations, found), f.Name)
	}
}

func TestAssignmentFalsifications(t *testing.T) {
	requireFalsifiable(t, assignmentHistory(), assignmentFalsifications())
}
