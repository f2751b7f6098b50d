package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckRejectsEachInconsistencyOfAMove(t *testing.T) {
	for _, c := range []struct {
		name, want string
		corrupt    func(*State)
	}{
		{"never begun", "invalid origin", func(s *State) { s.moves[1].begun = 0 }},
		{"begun in the future", "invalid origin", func(s *State) { s.moves[1].begun = s.index + 1 }},
		{"from an epoch that was never issued", "invalid origin", func(s *State) { s.moves[1].fromEpoch = 99 }},
		{"to an epoch that was never issued", "cannot take it", func(s *State) { s.moves[1].toEpoch = 99 }},
		{"to a draining broker", "cannot take it", func(s *State) { s.brokers[2].draining = true }},
		{"to a deregistered live broker", "inconsistent", func(s *State) { s.brokers[2].deregistered = true }},
		{"of an unknown stream", "no open range", func(s *State) { s.moves[9] = s.moves[1] }},
		{"of an open stream listed as closed", "tracked as closed", func(s *State) { s.unowned.set(1, true) }},
	} {
		w := newWorld(t)
		w.broker(1, 1)
		w.broker(2, 2)
		w.ok(begin(w.topic("t", 10, 1)[0], 0, ptr(2)))
		c.corrupt(w.s)
		require.ErrorContains(t, w.s.Check(), c.want, c.name)
	}
}
