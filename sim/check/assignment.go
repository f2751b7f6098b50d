package check

import (
	"cmp"
	"slices"
)

// The violations of an AssignmentHistory.
const (
	TwoOwners         ViolationKind = "TwoOwners"         // a partition or instance id was given to a second member
	EpochRegressed    ViolationKind = "EpochRegressed"    // a member or group epoch went back
	MemberLost        ViolationKind = "MemberLost"        // the coordinator lost state that it had shown to a member
	StaleMemberServed ViolationKind = "StaleMemberServed" // a removed member or a wrong epoch was accepted
)

// The work of consumer groups.
const (
	WorkHandovers      = "consumer group partitions handed over"
	WorkMembersExpired = "consumer group members expired"
	WorkStaleRefused   = "consumer group requests refused as stale"
)

// Kafka's error codes for members of a group.
const (
	codeIllegalGeneration  = 22
	codeUnknownMemberID    = 25
	codeGroupIDNotFound    = 69
	codeFencedInstanceID   = 82
	codeFencedMemberEpoch  = 110
	codeUnreleasedInstance = 111
	codeStaleMemberEpoch   = 113
)

// StaticLeaveEpoch is the epoch with which a static member leaves and keeps its partitions.
const StaticLeaveEpoch = -2

// AssignmentHistory is what the members of one KIP-848 group sent and were told. The group is a classic one
// while all of its members use that protocol.
type AssignmentHistory struct {
	Calls []MemberCall `json:"calls"` // by Call; a member has one under way at a time
	// Drift is by how many parts per million a coordinator's clock may have run fast.
	Drift int64 `json:"drift_ppm,omitempty"`
	// AssignmentEpochs declares that coordinators store assignment epochs (KIP-1251), so that a member's commit with an
	// earlier epoch must succeed if it has owned the partition ever since.
	AssignmentEpochs bool `json:"assignment_epochs,omitempty"`
}

// MemberRequest is the type of a MemberCall.
type MemberRequest string

// The requests. They are stored in history files.
const (
	MemberJoin      MemberRequest = "join"
	MemberHeartbeat MemberRequest = "heartbeat" // or the SyncGroup of a classic member
	MemberLeave     MemberRequest = "leave"
	MemberCommit    MemberRequest = "commit"
	MemberFetch     MemberRequest = "fetch-offsets"
	MemberDescribe  MemberRequest = "describe" // its own entry in ConsumerGroupDescribe; UNKNOWN_MEMBER_ID if none
)

// GroupMember identifies a member. An id is never used again after a leave.
type GroupMember struct {
	ID        string `json:"member"`
	Instance  string `json:"instance,omitempty"`
	Classic   bool   `json:"classic,omitempty"`
	Session   int64  `json:"session_ns"`
	Rebalance int64  `json:"rebalance_ns"`
}

// MemberCall is one request and its response.
type MemberCall struct {
	GroupMember
	Request MemberRequest `json:"request"`
	Call    int64         `json:"call"`
	Return  int64         `json:"return"` // NoReturn without a response; the request may then arrive at any time
	Epoch   int32         `json:"epoch"`  // or generation

	Owned    []Partition `json:"owned,omitempty"`    // what the member has not released by Call
	Reported bool        `json:"reported,omitempty"` // the request lists Owned
	Target   Partition   `json:"target,omitzero"`    // of a commit
	// Subscription is what a join or a heartbeat with all fields declared, or what a describe returned.
	Subscription string `json:"subscription,omitempty"`

	Code       int16       `json:"code,omitempty"`
	NewEpoch   int32       `json:"new_epoch,omitempty"`
	GroupEpoch int32       `json:"group_epoch,omitempty"` // of a describe
	Assigned   []Partition `json:"assigned,omitzero"`     // nil if the response has no assignment
}

// assignmentChecker replays the calls and responses of a group in the order of time.
type assignmentChecker struct {
	h     *History
	v     *Verdict
	group *AssignmentHistory

	members   []*memberView
	byID      map[string]*memberView
	instances map[string]*instanceView
	lastOwner map[Partition]*memberView
	highest   int32 // epoch that a response has shown
}

// instanceView is what is known about a static instance id.
type instanceView struct {
	left    *memberView // whose leave was acknowledged, if nobody has tried to join since
	vacant  bool        // the join under way follows such a leave
	delayed bool        // a join had no response
}

func checkAssignments(h *History, v *Verdict) {
	group := h.Features.Assignments
	type event struct {
		at       int64
		call     *MemberCall
		response bool
	}
	calls := group.Calls
	events := make([]event, 0, 2*len(calls))
	for i := range calls {
		events = append(events, event{calls[i].Call, &calls[i], false})
		if calls[i].Return != NoReturn {
			events = append(events, event{calls[i].Return, &calls[i], true})
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	k := &assignmentChecker{h: h, v: v, byID: map[string]*memberView{}, instances: map[string]*instanceView{},
		lastOwner: map[Partition]*memberView{}, group: group}
	for _, e := range events {
		if e.response {
			k.returned(k.member(e.call), e.call)
		} else {
			k.called(k.member(e.call), e.call)
		}
	}
}

func (k *assignmentChecker) member(c *MemberCall) *memberView {
	m := k.byID[c.ID]
	if m == nil {
		m = &memberView{GroupMember: c.GroupMember, removedAt: NoReturn, since: map[Partition]int32{}}
		k.byID[c.ID], k.members = m, append(k.members, m)
		if m.Instance != "" && k.instances[m.Instance] == nil {
			k.instances[m.Instance] = &instanceView{}
		}
	}
	return m
}

// report adds a violation. A replaced coordinator with a stale lease may still respond from its old state, but it
// cannot store a commit.
func (k *assignmentChecker) report(kind ViolationKind, c *MemberCall, format string, args ...any) {
	if !k.h.MayBeStale(c.Call, c.Return) || kind == StaleMemberServed && c.Request == MemberCommit {
		args = append([]any{c.Request, c.ID, c.Epoch, c.Call, c.Return}, args...)
		k.v.add(kind, c.Target, nil, "%s of %s with epoch %d at [%d, %d]: "+format, args...)
	}
}

func (k *assignmentChecker) called(m *memberView, c *MemberCall) {
	m.groupEpoch = k.highest
	if !m.left {
		m.held = slices.DeleteFunc(m.held, func(p Partition) bool { return !slices.Contains(c.Owned, p) })
	}
	m.left = m.left || c.Request == MemberLeave
	if c.Return == NoReturn && (c.Request == MemberJoin || c.Request == MemberHeartbeat && !m.Classic) {
		m.delayed, m.uncertain = append(m.delayed, c), true
	}
	if in := k.instances[m.Instance]; in != nil && c.Request == MemberJoin {
		if in.left != nil {
			in.left.held = nil
		}
		in.left, in.vacant = nil, in.left != nil
		in.delayed = in.delayed || c.Return == NoReturn
	}
}

func (k *assignmentChecker) returned(m *memberView, c *MemberCall) {
	if c.Request == MemberDescribe {
		k.described(m, c)
	}
	if c.Request == MemberJoin {
		m.removedAt = NoReturn
		if !k.alive(m, c.Return) {
			m.held = nil // it may have been removed, and added again
		}
	}
	switch {
	case c.Code != 0:
		k.refused(m, c)
	case c.Request == MemberLeave:
		k.departed(m, c)
	case c.Request == MemberCommit, c.Request == MemberFetch:
		k.accepted(m, c)
	case c.Request == MemberJoin, c.Request == MemberHeartbeat:
		k.accepted(m, c)
		k.advanced(m, c)
	}
}

// alive reports whether neither timeout of m can have expired by a time. A delayed JoinGroup starts a timeout for a
// SyncGroup that the member never sends.
func (k *assignmentChecker) alive(m *memberView, at int64) bool {
	const million = 1_000_000
	rate := million + k.group.Drift
	session, rebalance := m.Session*million/rate, m.Rebalance*million/rate
	return m.renewed && at < min(m.heard+session, m.settled+rebalance) && (!m.Classic || !m.mayRejoin())
}

func (k *assignmentChecker) refused(m *memberView, c *MemberCall) {
	switch c.Code {
	case codeUnknownMemberID, codeGroupIDNotFound, codeFencedInstanceID:
		if !m.left && k.alive(m, c.Return) {
			k.report(MemberLost, c, "code %d, although its heartbeat at %d succeeded", c.Code, m.heard)
		}
		if c.Code == codeUnknownMemberID && c.Request == MemberHeartbeat && !m.Classic {
			m.removedAt = min(m.removedAt, c.Return)
			k.v.Work.Add(WorkMembersExpired, 1)
		}
	case codeFencedMemberEpoch, codeStaleMemberEpoch:
		k.v.Work.Add(WorkStaleRefused, 1)
		retry := c.Request == MemberHeartbeat && c.Epoch == m.retry && c.Reported && subset(c.Owned, m.assigned)
		if !m.uncertain && !m.left && (c.Epoch == m.epoch || retry) {
			k.report(MemberLost, c, "code %d, although it was last given epoch %d", c.Code, m.epoch)
		}
		if k.group.AssignmentEpochs && c.Request == MemberCommit && m.hasKept(c.Target, c.Epoch) {
			k.report(MemberLost, c, "code %d, although it has owned it since epoch %d", c.Code, m.kept[c.Target])
		}
	case codeUnreleasedInstance:
		if in := k.instances[m.Instance]; in == nil || in.vacant && !in.delayed {
			k.report(MemberLost, c, "instance %q is in use, although its last member has left", m.Instance)
		}
	case codeIllegalGeneration:
	default: // a coordinator that stops may have stored the change
		m.uncertain = m.uncertain || c.Request == MemberJoin || c.Request == MemberHeartbeat
	}
}

// departed handles an acknowledged leave. That of a classic member is not durable yet.
func (k *assignmentChecker) departed(m *memberView, c *MemberCall) {
	if !m.Classic {
		m.removedAt = min(m.removedAt, c.Return)
	}
	in := k.instances[m.Instance]
	if in == nil {
		return
	}
	in.left = m
	if c.Epoch == StaticLeaveEpoch && !m.uncertain && !in.delayed {
		m.held = slices.Clone(m.assigned) // reserved for the instance's next member
	}
}

// accepted checks that the coordinator was right to serve the request.
func (k *assignmentChecker) accepted(m *memberView, c *MemberCall) {
	since, owns := m.since[c.Target]
	switch {
	case c.Request == MemberJoin:
	case c.Request == MemberFetch && (m.Classic || m.left || !k.alive(m, c.Return)): // a classic group serves anyone
	case m.removedAt < c.Call && !m.mayRejoin():
		k.report(StaleMemberServed, c, "accepted, although the member had been removed by %d", m.removedAt)
	case c.Epoch == m.epoch:
	case c.Epoch < m.epoch && c.Request == MemberCommit && owns && since <= c.Epoch: // KIP-1251
	case c.Epoch < m.epoch && c.Request == MemberCommit && m.Classic && c.Epoch >= m.synced: // it has missed assignments
	case c.Epoch < m.epoch && c.Request == MemberHeartbeat && !m.Classic && c.Epoch >= m.previous && c.Reported &&
		(m.uncertain || subset(c.Owned, m.assigned)): // the response with the new epoch may have been lost
	default:
		k.report(StaleMemberServed, c, "accepted, although the member was last given epoch %d", m.epoch)
	}
}

// advanced handles a successful join or heartbeat.
func (k *assignmentChecker) advanced(m *memberView, c *MemberCall) {
	least := m.epoch
	if c.Request == MemberJoin && len(c.Owned) == 0 { // with nothing to revoke it gets the group's epoch
		least = max(least, m.groupEpoch)
	}
	if c.NewEpoch < least {
		k.report(EpochRegressed, c, "given epoch %d after a response with epoch %d", c.NewEpoch, least)
	}
	k.highest = max(k.highest, c.NewEpoch)
	m.advance(c)
	if !k.alive(m, c.Return) || k.h.MayBeStale(c.Call, c.Return) {
		return
	}
	for _, p := range m.held {
		for _, other := range k.members {
			switch {
			case other == m || !slices.Contains(other.held, p):
			case k.alive(other, c.Return):
				k.report(TwoOwners, c, "it owns %s, which %s has not released", p, other.ID)
			default:
				other.removedAt, other.held = min(other.removedAt, c.Return), nil
			}
		}
		if last := k.lastOwner[p]; last != nil && last != m {
			k.v.Work.Add(WorkHandovers, 1)
		}
		k.lastOwner[p] = m
	}
}

// described compares a description with what the member was told. It may show changes that are not durable yet.
func (k *assignmentChecker) described(m *memberView, c *MemberCall) {
	switch {
	case c.GroupEpoch > 0 && c.GroupEpoch < m.groupEpoch:
		k.report(EpochRegressed, c, "the group has epoch %d after a response with epoch %d", c.GroupEpoch, m.groupEpoch)
	case c.Code != 0 || m.left:
	case c.NewEpoch < m.epoch:
		k.report(EpochRegressed, c, "the member has epoch %d after a response with epoch %d", c.NewEpoch, m.epoch)
	case m.uncertain:
	case c.NewEpoch != m.epoch || c.Subscription != m.subscription || len(c.Assigned) != len(m.assigned) ||
		!subset(c.Assigned, m.assigned):
		k.report(MemberLost, c, "it has epoch %d, %v and %q instead of %d, %v and %q", c.NewEpoch, c.Assigned,
			c.Subscription, m.epoch, m.assigned, m.subscription)
	}
}
