package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/api"
)

func TestOnlyWhoHasAppliedMoreTellsAControllerThatItWasRemoved(t *testing.T) {
	both, other := []api.Member{{ID: 1}, {ID: 2}}, []api.Member{{ID: 2}}
	mine := api.StatusAnswer{Self: api.Member{ID: 1}, Applied: 20, Members: both}
	for _, c := range []struct {
		name    string
		mine    []api.Member
		applied uint64
		members []api.Member
		want    bool
	}{
		{"removed since", both, 21, other, true},
		{"a leader that has not applied yet that it was added", both, 19, other, false},
		{"still a member", both, 30, both, false},
		{"yet to be added, as far as it knows", other, 30, other, false},
	} {
		mine.Members = c.mine
		theirs := api.StatusAnswer{Leads: true, Applied: c.applied, Members: c.members}
		require.Equal(t, c.want, removedBetween(&mine, &theirs), c.name)
	}
}
