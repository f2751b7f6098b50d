package group

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A request without a response would block its connection forever.
func TestEveryRequestGetsOneResponseInEveryState(t *testing.T) {
	const token = 7
	commit := Commit{Generation: -1, Offsets: offsetsAt(0, 5)}
	states := map[string][]Event{
		"unknown": nil, "empty": {commit}, "deleted": {commit, Delete{}},
		"completing a rebalance": {heavy("a", 1)},
		"stable":                 {heavy("a", 1), Sync{MemberID: "a", Generation: 1}},
		"consumer":               {joining("a", "")},
		"share":                  {sharing("a")},
	}
	join, consume, share, txn := heavy("b", 1), joining("b", ""), sharing("b"), txnCommit(1, 1, 5)
	join.Token, consume.Token, share.Token, txn.Token, commit.Token = token, token, token, token, token
	for name, before := range states {
		for _, request := range []Event{
			join, consume, share, txn, commit, Delete{Token: token},
			Sync{Token: token, MemberID: "a", Generation: 1}, Heartbeat{Token: token, MemberID: "a", Generation: 1},
			Leave{Token: token, Members: []Leaver{{MemberID: "a"}}}, Leave{Token: token}, Commit{Token: token},
			DropOffsets{Token: token, Parts: []Part{commit.Offsets[0].Part()}}, DropOffsets{Token: token},
		} {
			a := newAsker(t, func(*Config) {})
			for _, ev := range before {
				a.step("g", ev)
			}
			responses := 0
			for _, effect := range a.c.Stop(a.c.Step(a.now, "g", request, nil)) {
				if reply, ok := effect.(Reply); ok && reply.Token == token {
					responses++
				}
			}
			require.Equal(t, 1, responses, "%s group, %#v", name, request)
		}
	}
}

// A coordinator that starts after the response must not load the member.
func TestTheLastLeaveIsAcknowledgedWhenDurable(t *testing.T) {
	a := newAsker(t, func(*Config) {})
	a.step("g", heavy("a", 1))
	a.step("g", Sync{MemberID: "a", Generation: 1})

	effects := a.c.Step(a.now, "g", Leave{Members: []Leaver{{MemberID: "a"}}}, nil)
	for _, effect := range effects {
		require.IsNotType(t, Reply{}, effect)
	}
	a.carryOut(effects)
	require.Equal(t, LeaveResult{Members: []Kind{OK}}, a.answer)

	a.restart()
	a.step("g", Heartbeat{MemberID: "a", Generation: 1})
	require.Equal(t, UnknownMember, a.outcome())
}
