package group

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The log has lost the record in which the member "old" gave up the partition that "young" then got.
func TestAGroupLoadsFromALogWithAGap(t *testing.T) {
	shared := partitionSet{{Index: 0}}
	cg := newConsumerGroup(&machine{id: "g"}, &consumerUpdate{epoch: 5, members: []memberState{
		{id: "old", epoch: 3, assigned: shared},
		{id: "other", epoch: 2, assigned: partitionSet{{Index: 1}}},
		{id: "young", epoch: 5, assigned: shared},
	}})
	require.Equal(t, "young", cg.owners[shared[0]].id)
	require.Empty(t, cg.member("old").assigned)
	require.Len(t, cg.member("other").assigned, 1)
}

// The log has lost the record in which a restarted static member replaced its earlier member id.
func TestAGapInTheLogFencesNoStaticMember(t *testing.T) {
	cg := newConsumerGroup(&machine{id: "g"}, &consumerUpdate{epoch: 5, members: []memberState{
		{id: "live", instance: "restarted", epoch: 5},
		{id: "replaced", instance: "restarted", epoch: 5},
		{id: "steady", instance: "another", epoch: 5},
	}})
	_, kind := cg.find("live", "restarted")
	require.Equal(t, UnknownMember, kind)
	_, kind = cg.find("steady", "another")
	require.Equal(t, OK, kind)
	require.ElementsMatch(t, []string{"live", "replaced"}, cg.removed, "the next record removes both from the store")
}
