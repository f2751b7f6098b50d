package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// commits returns the result of a plain commit, and requires that a transactional one has the same.
func (r consumerRig) commits(member string, epoch int32, partitions ...int32) Kind {
	c := Commit{MemberID: member, Generation: epoch, MemberEpochs: true}
	for _, p := range partitions {
		c.Offsets = append(c.Offsets, Offset{Topic: "t", TopicID: idT, Partition: p})
	}
	r.step("g", c)
	plain := r.answer
	r.step("g", TxnCommit{Commit: c, Transaction: Transaction{ProducerID: 1, Ordinal: 1}})
	require.Equal(r.t, plain, r.answer)
	return commitKinds(plain)[0]
}

func TestACommitMayNameAnyEpochSinceItsPartitionsWereAssigned(t *testing.T) {
	for name, failover := range map[string]bool{"same coordinator": false, "failover": true} {
		t.Run(name, func(t *testing.T) {
			r := newConsumerRig(t)
			r.expect(joining("a", ""), 1, ofT(0, 1))
			r.expect(joining("b", ""), 2, ofT())
			r.expect(beating("a", 1, nil), 1, ofT(0))
			r.expect(beating("a", 1, ofT(0)), 2, nil)
			require.Equal(t, StaleEpoch, r.commits("a", 1, 1), "it has released the partition")
			r.expect(beating("b", LeaveEpoch, nil), LeaveEpoch, nil)
			r.expect(beating("a", 2, nil), 3, ofT(0, 1))
			if failover {
				r.reload()
			}
			require.Equal(t, OK, r.commits("a", 1, 0))
			require.Equal(t, StaleEpoch, r.commits("a", 2, 0, 1), "it got one of them back in epoch 3")
			require.Equal(t, StaleEpoch, r.commits("a", 4, 0))
			require.Equal(t, StaleEpoch, r.commits("a", -1, 0))
			require.Equal(t, OK, r.commits("a", 3, 0, 1))
			require.Equal(t, StaleEpoch, r.c.ValidateFetch("g", "a", 2), "a fetch needs the newest epoch, as in Kafka")
			require.EqualValues(t, storeVersion, r.c.Store().Snapshot()[4])
		})
	}
}

func TestAStaticMembersSuccessorMayCommitWithAnEarlierEpoch(t *testing.T) {
	r := newConsumerRig(t)
	r.expect(joining("a", "i"), 1, ofT(0, 1))
	r.expect(beating("a", StaticLeaveEpoch, nil), StaticLeaveEpoch, nil)
	require.Equal(t, StaleEpoch, r.commits("a", 1, 0))
	r.expect(joining("b", "i"), 1, ofT(0, 1))
	r.expect(ConsumerHeartbeat{MemberID: "unrelated", Topics: []string{"u"}}, 2, ofT())
	r.expect(beating("b", 1, nil), 2, nil)
	require.Equal(t, OK, r.commits("b", 1, 0, 1))
	require.Equal(t, UnknownMember, r.commits("a", 1, 0))
}

func TestAClassicMemberOfAConsumerGroupMayCommitWithAnEarlierGeneration(t *testing.T) {
	r := newConsumerRig(t)
	r.expect(ConsumerHeartbeat{MemberID: "x", Topics: []string{"u"}}, 1, ofT())
	join := Join{FreshID: "old", SessionTimeout: time.Minute, ProtocolType: "consumer",
		Protocols: []Protocol{{"range", subscribing("t")}}}
	r.step("g", join)
	r.expect(ConsumerHeartbeat{MemberID: "y", Topics: []string{"u"}}, 3, ofT())
	join.MemberID = "old"
	r.step("g", join)
	require.EqualValues(t, 3, r.answer.(JoinResult).Generation)
	require.Equal(t, OK, r.commits("old", 2, 0, 1))
	require.Equal(t, IllegalGeneration, r.commits("old", 1, 0))
}

func TestAssignmentEpochBytesAreGolden(t *testing.T) {
	record := encodeConsumers("next", &consumerUpdate{since: 1_700_000_000_003, epoch: 4, members: []memberState{
		{
			id: "a", epoch: 3, assigned: partitionSet{{Topic: idT}, {Topic: idU}},
			revoking: partitionSet{{Topic: idU, Index: 1}}, acquired: []int32{1, 3, 2},
		},
		{id: "b", epoch: 4, assigned: partitionSet{{Topic: idT, Index: 1}}},
	}})
	golden(t, "testdata/records-epochs.hex", hexLines(record))
	s := NewStore()
	require.NoError(t, s.Apply(record))
	golden(t, "testdata/snapshot-epochs.hex", hexLines(s.Snapshot()))
	restored, err := Restore(s.Snapshot())
	require.NoError(t, err)
	require.Equal(t, s, restored)
	require.Equal(t, []int32{1, 3, 2}, restored.groups["next"].consumers.members["a"].acquired)
}
