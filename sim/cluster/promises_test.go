package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller"
)

func TestRaftPromisesAreCheckedAgainstTheState(t *testing.T) {
	type (
		message = controller.RaftMessage
		state   = controller.RaftState
	)
	history := []message{
		{From: 1, To: 2, Term: 2, Vote: 2},
		{From: 2, To: 1, Term: 2, Replicates: true, Prev: 1, Last: 3, LastTerm: 2},
		{From: 1, To: 2, Term: 2, Acked: 3},
		{From: 3, To: 1, Term: 4, Replicates: true, Prev: 1, Last: 2, LastTerm: 4},
	}
	for _, c := range []struct {
		name   string
		state  state
		broken string
	}{
		{"kept", state{Term: 2, Vote: 2, Terms: []uint64{1, 2, 2}}, ""},
		{"in a snapshot", state{Term: 2, Vote: 2, Base: 3}, ""},
		{"replaced by a later leader", state{Term: 4, Terms: []uint64{1, 4}}, ""},
		{"term lost", state{Term: 1, Terms: []uint64{1, 2, 2}}, "announced term 2"},
		{"vote lost", state{Term: 2, Terms: []uint64{1, 2, 2}}, "voted for 2"},
		{"entry lost", state{Term: 2, Vote: 2, Terms: []uint64{1, 2}}, "ends at 2"},
		{"entry lost in a term without a leader", state{Term: 3, Terms: []uint64{1, 2}}, "ends at 2"},
		{"more lost than was replaced", state{Term: 4}, "ends at 0"},
		{"old entry back", state{Term: 2, Vote: 2, Terms: []uint64{1, 1, 1}}, "one of term 1"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := newPromises()
			for _, m := range history {
				require.True(t, p.record(m), "%+v is new", m)
				require.False(t, p.record(m), "%+v is repeated", m)
			}
			if err := p.check(1, c.state); c.broken == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, c.broken)
			}
		})
	}
}
