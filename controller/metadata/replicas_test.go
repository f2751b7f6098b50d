package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

func replicaList(partition int32, brokers ...int32) *metadatapb.Replicas {
	return &metadatapb.Replicas{Assigned: []*metadatapb.PartitionReplicas{{Partition: partition, Brokers: brokers}}}
}

func setReplicasOf(topic byte, changes ...*metadatapb.Replicas) *metadatapb.SetReplicas {
	c := &metadatapb.SetReplicas{}
	for _, r := range changes {
		c.Topics = append(c.Topics, &metadatapb.TopicReplicas{Id: uid(topic), Replicas: r})
	}
	return c
}

func TestReplicasNeedTheirLevel(t *testing.T) {
	w := newWorld(t)
	w.ok(&metadatapb.RaiseLevel{Level: uint32(LevelTransactions)})
	const why = metadatapb.Refusal_REFUSAL_LEVEL
	w.no(why, &metadatapb.CreateTopic{Replicas: &metadatapb.Replicas{Factor: 3}})
	w.no(why, &metadatapb.CreatePartitions{Replicas: replicaList(1, 1)})
	w.no(why, setReplicasOf(10, replicaList(0, 1)))
}

func TestReplicasAreStoredAndBecomeTheFactorOnceAllAgree(t *testing.T) {
	w := newRecoveryWorld(t)
	w.broker(1, 1)
	stored := func() Replicas {
		topic, _ := w.s.TopicByName("t")
		return topic.Replicas
	}
	w.ok(&metadatapb.CreateTopic{
		Name: "t", Id: uid(10), Nonce: uid(11), Owners: []int32{1, 1}, Replicas: &metadatapb.Replicas{Factor: 3},
	})
	for _, bad := range []*metadatapb.Replicas{replicaList(2, 1), replicaList(-1, 1), replicaList(0), {Factor: -1}} {
		w.no(metadatapb.Refusal_REFUSAL_INVALID, setReplicasOf(10, replicaList(0, 1), bad))
	}
	w.ok(setReplicasOf(99, replicaList(0, 1)))
	w.ok(setReplicasOf(10, replicaList(1, 1, 2)))
	first := stored()
	w.ok(setReplicasOf(10, replicaList(0, 2, 1)))
	require.Equal(t, Replicas{3, [][]int32{nil, {1, 2}}}, first)
	w.ok(&metadatapb.CreatePartitions{
		Id: uid(10), Nonce: uid(12), Total: 4, Owners: []int32{1, 1}, Replicas: replicaList(2, 1),
	})
	want := Replicas{2, [][]int32{{2, 1}, {1, 2}, {1}}}
	require.Equal(t, want, stored())
	var err error
	w.s, err = Restore(golden(t, "testdata/snapshot-replicas.v6", w.s.Snapshot()))
	require.NoError(t, err)
	require.Equal(t, want, stored())
}
