package controller_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestMembersThatWereAllDownElectOneBeforeAnElectionTimeout(t *testing.T) {
	const timeout = 10 * 50 * time.Millisecond // of the world's ticks, and the shortest that Raft draws
	x := newWorld(1, sim.Faults{}, 3)
	defer x.w.Close()
	x.settled(t)
	for range 20 {
		for _, n := range x.nodes {
			x.w.Machine(n.name).Kill()
			x.boot(n)
		}
		from := x.w.Now()
		require.NoError(t, x.w.Run(func() bool { return x.leader() != nil }))
		require.Less(t, time.Duration(x.w.Now()-from), timeout)
		x.settled(t)
	}
}

func TestAMemberThatComesBackDisturbsNoLeader(t *testing.T) {
	x := newWorld(2, sim.Faults{}, 3)
	defer x.w.Close()
	x.settled(t)
	_, term := x.leader().up.Leads()
	for i := range 30 {
		n := x.nodes[i%len(x.nodes)]
		if n == x.leader() {
			continue
		}
		x.w.Machine(n.name).Kill()
		x.boot(n)
		until := x.w.Now() + host.Time(time.Second)
		require.NoError(t, x.w.Run(func() bool { return x.w.Now() >= until }))
		_, now := x.leader().up.Leads()
		require.Equal(t, term, now)
	}
}

func TestALeaderWhoseProcessIsGoneIsReplacedBeforeAnElectionTimeout(t *testing.T) {
	const timeout = 10 * 50 * time.Millisecond
	x := newWorld(1, sim.Faults{}, 3)
	defer x.w.Close()
	x.settled(t)
	for range 20 {
		n := x.leader()
		n.up = nil
		x.w.Machine(n.name).Kill()
		x.w.Machine(n.name).Boot(nil) // the machine stays, and refuses connections
		from := x.w.Now()
		require.NoError(t, x.w.Run(func() bool { return x.leader() != nil }))
		require.Less(t, time.Duration(x.w.Now()-from), timeout)
		x.w.Machine(n.name).Kill()
		x.boot(n)
		x.settled(t)
	}
}

func TestALeaderThatRefusesOneFollowerStays(t *testing.T) {
	x := newWorld(1, sim.Faults{}, 3)
	defer x.w.Close()
	x.settled(t)
	leader := x.leader()
	_, term := leader.up.Leads()
	follower := x.nodes[(slices.Index(x.nodes, leader)+1)%len(x.nodes)]
	for range 20 {
		x.w.Machine(leader.name).RefuseDials(follower.name, 300*time.Millisecond)
		x.w.Machine(follower.name).RefuseDials(leader.name, 300*time.Millisecond)
		require.NoError(t, x.w.RunUntil(x.w.Now().Add(2*time.Second)))
	}
	leads, now := leader.up.Leads()
	require.True(t, leads)
	require.Equal(t, term, now)
}

func TestAShortCutCausesNoElection(t *testing.T) {
	const tick = 50 * time.Millisecond
	for name, c := range map[string]struct {
		responds bool
		length   time.Duration
	}{
		"of every port":       {false, 3 * tick / 2},
		"of the cluster port": {true, 6 * tick},
	} {
		t.Run(name, func(t *testing.T) {
			x := newWorld(1, sim.Faults{}, 3)
			defer x.w.Close()
			x.ping = func(*host.Scope, int32) bool { return c.responds }
			x.settled(t)
			leader := x.leader()
			_, term := leader.up.Leads()
			for range 20 {
				for _, other := range x.nodes {
					if other != leader {
						x.w.Machine(leader.name).RefuseDials(other.name, c.length)
						x.w.Machine(leader.name).RejectOwnDials(x.w.Machine(other.name), c.length)
					}
				}
				require.NoError(t, x.w.RunUntil(x.w.Now().Add(3*time.Second)))
			}
			leads, now := leader.up.Leads()
			require.True(t, leads)
			require.Equal(t, term, now)
		})
	}
}

func TestALeaderThatRestartsAtOnceIsReplacedBeforeAnElectionTimeout(t *testing.T) {
	const timeout = 10 * 50 * time.Millisecond
	x := newWorld(1, sim.Faults{}, 3)
	defer x.w.Close()
	x.settled(t)
	for range 20 {
		n := x.leader()
		x.w.Machine(n.name).Kill()
		x.boot(n)
		from := x.w.Now()
		require.NoError(t, x.w.Run(func() bool { return x.leader() != nil }))
		require.Less(t, time.Duration(x.w.Now()-from), timeout-50*time.Millisecond)
		x.settled(t)
	}
}
