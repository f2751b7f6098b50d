package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The next coordinator takes a stored assignment for partitions that the member still owns.
func TestANewGenerationStoresAssignmentsOnlyForAbsentMembers(t *testing.T) {
	a := newAsker(t, func(*Config) {})
	present, absent := heavy("present", 1), heavy("absent", 1)
	present.RebalanceTimeout, absent.InstanceID = time.Second, "static"
	a.step("g", present)
	a.step("g", absent)
	present.MemberID = "present"
	a.step("g", present)
	a.step("g", Sync{MemberID: "present", Generation: 2, Assignments: []Assignment{
		{"present", []byte("p0")}, {"absent", []byte("p1")},
	}})
	a.step("g", present)
	a.pass(time.Second)

	stored, assignments := a.c.Store().groups["g"].membership, map[string]string{}
	for _, m := range stored.Members {
		assignments[m.ID] = string(m.Assignment)
	}
	require.EqualValues(t, 3, stored.Generation)
	require.Equal(t, map[string]string{"present": "", "absent": "p1"}, assignments)
}
