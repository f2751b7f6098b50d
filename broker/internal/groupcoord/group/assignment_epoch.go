package group

import (
	"encoding/binary"
	"slices"

	"github.com/weirmq/weir/broker/internal/groupcoord/assignor"
)

// A partition's assignment epoch is the member epoch from which its owner has had it without a break (KIP-1251). A
// commit may name any epoch from that one on. Otherwise every change of the group would fail the commits in flight.

// assignmentEpoch returns the assignment epoch of a partition that m is assigned or is revoking.
func (m *memberState) assignmentEpoch(p assignor.Partition) (epoch int32, owned bool) {
	i, owned := slices.BinarySearchFunc(m.assigned, p, assignor.Compare)
	if !owned {
		i, owned = slices.BinarySearchFunc(m.revoking, p, assignor.Compare)
		i += len(m.assigned)
	}
	if !owned || m.acquired == nil {
		return max(0, m.epoch), owned
	}
	return m.acquired[i], true
}

// acquiredAfter returns the value of acquired for m, which replaces before.
func (m *memberState) acquiredAfter(before *memberState) []int32 {
	var epochs []int32
	for i, p := range slices.Concat(m.assigned, m.revoking) {
		epoch, owned := before.assignmentEpoch(p)
		switch {
		// The partition is new to the member, or is assigned again after the member was told to revoke it.
		case !owned, i < len(m.assigned) && before.revoking.has(p):
			epoch = m.epoch
		case m.id != before.id, m.epoch == StaticLeaveEpoch: // the member id fences an instance's earlier commits
			epoch = 0
		}
		epochs = append(epochs, epoch)
	}
	if !slices.ContainsFunc(epochs, func(epoch int32) bool { return epoch != max(0, m.epoch) }) {
		return nil
	}
	return epochs
}

// checkCommit validates the sender of an OffsetCommit or TxnOffsetCommit request. An older epoch than the member's is
// accepted if the member has owned every committed partition since that epoch.
func (cg *consumerGroup) checkCommit(e Commit) Kind {
	k, m := cg.checkEpoch(e.MemberID, e.Generation), cg.member(e.MemberID)
	if k == OK || m == nil || e.Generation > m.epoch {
		return k
	}
	for _, o := range e.Offsets {
		epoch, owned := m.assignmentEpoch(assignor.Partition{Topic: o.TopicID, Index: o.Partition})
		if !owned || e.Generation < epoch {
			return k
		}
	}
	return OK
}

func (u *consumerUpdate) hasAssignmentEpochs() bool {
	return slices.ContainsFunc(u.members, func(m memberState) bool { return m.acquired != nil })
}

func appendAssignmentEpochs(p []byte, u *consumerUpdate) []byte {
	for i := range u.members {
		p = binary.AppendUvarint(p, uint64(len(u.members[i].acquired)))
		for _, epoch := range u.members[i].acquired {
			p = binary.AppendVarint(p, int64(epoch))
		}
	}
	return p
}

// consumersWithEpochs reads an update that is followed by assignment epochs.
func (f *fields) consumersWithEpochs() *consumerUpdate {
	u := f.consumers(false)
	for i := range u.members {
		m, n := &u.members[i], f.count()
		f.bad = f.bad || n != 0 && n != len(m.assigned)+len(m.revoking)
		for ; n > 0 && !f.bad; n-- {
			m.acquired = append(m.acquired, f.int32())
		}
	}
	return u
}
