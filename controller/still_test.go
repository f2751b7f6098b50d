package controller_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/lease"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// steady starts n brokers that never miss a heartbeat and wait for no answer.
func (x *world) steady(t *testing.T, n int) {
	cfg := leases
	require.NoError(t, cfg.Fill())
	for k := range n {
		x.w.Machine(fmt.Sprint("b", k)).Boot(func(h host.Host, sc *host.Scope) {
			c := x.caller(h, sc)
			r, err := c.propose(sc, &metadatapb.Command{Body: &metadatapb.Command_Register{Register: &metadatapb.Register{
				Broker: int32(k + 1), Nonce: nonce(k + 1), Disk: nonce(k + 1),
			}}})
			if err != nil {
				x.w.Fail(err)
			}
			e := lease.Epoch{Broker: int32(k + 1), Epoch: r.GetRegister().GetEpoch()}
			l := &worldLease{h: h, epoch: e, holder: lease.NewHolder(cfg)}
			x.lives = append(x.lives, l)
			for sc.Err() == nil {
				h.Go(sc, "test.beat", func(sc *host.Scope) { l.beat(h, sc, c) })
				_ = h.Sleep(sc, cfg.Every)
			}
		})
	}
}

// A suspended laptop, or a virtual machine that its host moves: the leader wakes in the term in which it fell asleep,
// and the heartbeats of all brokers wait for it.
func TestALeaderThatStoodStillForLongerThanALeaseFencesNobody(t *testing.T) {
	for seed := uint64(1); seed <= 10; seed++ {
		x := newWorld(seed, sim.Faults{}, 1+2*int(seed%2))
		x.tend()
		x.settled(t)
		x.steady(t, 3)
		x.pass(t, 3*time.Second)
		pause := leases.Length + time.Duration(seed)*100*time.Millisecond
		for _, n := range append(x.names, "b0:7", "b1:7", "b2:7") {
			if m := n[:len(n)-2]; x.size > 1 || m == "c0" {
				x.w.Machine(m).Pause(pause)
			}
		}
		x.pass(t, pause+5*time.Second)
		require.Len(t, x.lives, 3)
		for _, l := range x.lives {
			require.False(t, l.holder.Over(), "seed %d: %v was fenced", seed, l.epoch)
			require.True(t, l.holder.Held(l.h.Now(), l.h.Wall()), "seed %d: %v has no lease", seed, l.epoch)
		}
		require.NoError(t, x.w.Err())
		require.NoError(t, x.w.Close())
	}
}

func TestReadsAndLeasesGoOnWhenTwoVotersBecomeOne(t *testing.T) {
	for seed := uint64(1); seed <= 8; seed++ {
		x := newWorld(seed, sim.Faults{}, 2)
		x.tend()
		x.settled(t)
		x.steady(t, 1)
		l := x.leader()
		other := x.nodes[0]
		if other == l {
			other = x.nodes[1]
		}
		var last host.Time
		for k := range 3 {
			x.w.Machine(fmt.Sprint("r", k)).Boot(func(h host.Host, sc *host.Scope) {
				for c := x.caller(h, sc); sc.Err() == nil; _ = h.Sleep(sc, time.Millisecond) {
					c.at = l.name + ":7"
					if _, err := c.call(sc, api.ReadIndex, nil); err == nil {
						last = x.w.Now()
					}
				}
			})
		}
		x.pass(t, 200*time.Millisecond)
		x.leave(t, other)
		x.pass(t, 1200*time.Millisecond)
		require.Less(t, x.w.Now().Sub(last), time.Second, "Progress: seed %d: no read is answered any more", seed)
		for _, b := range x.lives {
			require.True(t, b.holder.Held(b.h.Now(), b.h.Wall()), "seed %d: %v has no lease", seed, b.epoch)
		}
		require.NoError(t, x.w.Err())
		require.NoError(t, x.w.Close())
	}
}

// With one follower left, no second response wakes the leader after a round.
func TestAReadThatComesDuringARoundDoesNotWaitForATick(t *testing.T) {
	x := newWorld(1, sim.Faults{}, 3)
	x.tend()
	x.settled(t)
	l := x.leader()
	for _, n := range x.nodes {
		if n != l {
			x.w.Partition([]string{n.name}, others(x, n))
			break
		}
	}
	reads := 0
	var longest time.Duration
	for k := range 2 {
		x.w.Machine(fmt.Sprint("r", k)).Boot(func(h host.Host, sc *host.Scope) {
			const period = 20 * time.Millisecond // at whose start both ask
			for c := x.caller(h, sc); sc.Err() == nil; _ = h.Sleep(sc, period-x.w.Now().Sub(0)%period) {
				c.at = l.name + ":7"
				began := x.w.Now()
				if _, err := c.call(sc, api.ReadIndex, nil); err == nil {
					reads++
					longest = max(longest, x.w.Now().Sub(began))
				}
			}
		})
	}
	x.pass(t, time.Second)
	require.Less(t, longest, 10*time.Millisecond, "in simulated time")
	require.Greater(t, reads, 90)
	require.NoError(t, x.w.Close())
}
