package check

import (
	"cmp"
	"maps"
	"slices"
)

// memberView is what the responses so far prove about one member.
type memberView struct {
	GroupMember
	epoch, previous int32 // the last two that it was given
	retry           int32 // the epoch from which the last response advanced it, or 0
	groupEpoch      int32 // the highest that any member had been given when its current request was sent
	subscription    string
	assigned        []Partition
	since           map[Partition]int32 // the lowest epoch from which it may have owned a partition without a break
	kept            map[Partition]int32 // the epoch from which it has certainly done so
	synced          int32               // the epoch of its last assignment
	held            []Partition         // nobody else may get these while it is alive

	renewed   bool  // heard and settled are set
	heard     int64 // its session timeout started no earlier
	settled   int64 // nor did its rebalance timeout
	left      bool  // it has sent a leave
	removedAt int64 // by when it was no longer a member, or NoReturn

	delayed   []*MemberCall // requests without a response that the coordinator would still accept
	uncertain bool          // its state at the coordinator may differ from the last response
}

func subset(part, whole []Partition) bool {
	return !slices.ContainsFunc(part, func(p Partition) bool { return !slices.Contains(whole, p) })
}

// mayRejoin reports whether a delayed join may add the member again.
func (m *memberView) mayRejoin() bool {
	return slices.ContainsFunc(m.delayed, func(c *MemberCall) bool { return c.Request == MemberJoin })
}

// mayRelease reports whether a delayed request would tell the coordinator that the member does not own p.
func (m *memberView) mayRelease(p Partition) bool {
	return slices.ContainsFunc(m.delayed, func(c *MemberCall) bool { return c.Reported && !slices.Contains(c.Owned, p) })
}

// hasKept reports whether the member has certainly owned p from an earlier epoch on.
func (m *memberView) hasKept(p Partition, epoch int32) bool {
	since, owns := m.kept[p]
	return owns && since <= epoch && epoch < m.epoch && !m.uncertain && !m.left
}

// advance applies a successful join or heartbeat.
func (m *memberView) advance(c *MemberCall) {
	acquiredAt := c.NewEpoch
	switch {
	case m.Classic, m.Instance != "" && m.synced == 0: // from a join without a sync, or from the instance's last member
		acquiredAt = m.synced
	case m.uncertain:
		acquiredAt = m.epoch
	}
	if m.uncertain || c.Request == MemberJoin {
		m.kept = nil
	}
	m.retry = 0
	if c.NewEpoch != m.epoch {
		// A join is retried with epoch 0, and the member may have expired before it.
		if !m.uncertain && c.Request != MemberJoin {
			m.retry = m.epoch
		}
		m.epoch, m.previous = c.NewEpoch, m.epoch
	}
	m.delayed = slices.DeleteFunc(m.delayed, func(d *MemberCall) bool {
		return d.Request != MemberJoin && d.Epoch < m.previous
	})
	if c.Subscription != "" {
		m.subscription, m.uncertain = c.Subscription, len(m.delayed) > 0
	}
	if m.Classic && c.Request == MemberJoin {
		return // its timeouts are known once it has synced
	}
	if c.Assigned != nil {
		m.assign(c, acquiredAt)
	}
	m.renewed, m.heard = true, c.Call
	if m.Classic {
		m.settled = c.Call
	}
}

func (m *memberView) assign(c *MemberCall, acquiredAt int32) {
	m.assigned, m.synced = c.Assigned, m.epoch
	kept := map[Partition]int32{}
	for _, p := range c.Assigned {
		kept[p] = cmp.Or(m.kept[p], m.epoch)
	}
	m.kept = kept
	if c.Reported && subset(c.Owned, c.Assigned) { // it has nothing to revoke
		m.settled = c.Call
		for _, p := range slices.SortedFunc(maps.Keys(m.since), comparePartitions) {
			if !slices.Contains(c.Assigned, p) {
				delete(m.since, p)
			}
		}
	}
	for _, p := range c.Assigned {
		if _, owns := m.since[p]; !owns {
			m.since[p] = acquiredAt
		}
		if !slices.Contains(c.Owned, p) && !m.mayRelease(p) {
			m.held = append(m.held, p)
		}
	}
}

func assignmentFalsifications() []Falsification {
	return []Falsification{
		{"a second member is given an owned partition", TwoOwners, afterFirstAssignment(func(c *MemberCall) {
			c.GroupMember = GroupMember{ID: "intruder", Session: c.Session, Rebalance: c.Rebalance}
		})},
		{"a member is given an earlier epoch", EpochRegressed, afterFirstAssignment(func(c *MemberCall) {
			c.NewEpoch--
		})},
		{"a member is forgotten during its session", MemberLost, afterFirstAssignment(func(c *MemberCall) {
			c.Request, c.Code = MemberHeartbeat, codeUnknownMemberID
		})},
		{"a member commits with a stale epoch", StaleMemberServed, afterFirstAssignment(func(c *MemberCall) {
			c.Request, c.Epoch, c.Owned = MemberCommit, c.NewEpoch-1, c.Assigned
		})},
	}
}

// afterFirstAssignment adds a changed copy of a prompt join that gave a new member partitions, at its Return.
func afterFirstAssignment(change func(*MemberCall)) func(*History) bool {
	return func(h *History) bool {
		a, seen := h.Features.Assignments, map[string]bool{}
		if a == nil || h.MayBeStale(always, NoReturn) {
			return false
		}
		for i, c := range a.Calls {
			if !seen[c.ID] && c.Code == 0 && len(c.Assigned) > 0 && c.Return-c.Call < min(c.Session, c.Rebalance)/2 {
				c.Call = c.Return
				change(&c)
				a.Calls = slices.Insert(a.Calls, i+1, c)
				return true
			}
			seen[c.ID] = true
		}
		return false
	}
}
