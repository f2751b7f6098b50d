package cluster

import (
	"fmt"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/workload"
)

// electionTakes is how long a round has: somebody is cut off, others lead, a lease runs out, a broker is fenced, ends
// and is started again.
const electionTakes = 10 * time.Second

// Elections returns a small world of so many rounds, three controllers and three brokers, in which leases are renewed,
// granted late and run out while controllers change: what the model "lease" shows the shortest ways to
// (sim/check/model). The rounds take turns:
//
//	0  who leads is cut off with a broker, which nobody else hears of; every other time its clock runs slow
//	1  who leads is cut off from every broker, and decides to fence them while others lead
//	2  the answers to a broker's heartbeats come late, and then none come
//	3  a broker's wall clock jumps, and no answers come
//	4  a broker is heard of again while its fence is decided and no quorum has it
//	5  an owner is stopped, who takes its WAL over stops before it has it and goes on when a third has; the store is away
func Elections(seed uint64, rounds int) workload.Settings {
	s := Zombies(seed, 0)
	s.Duration = time.Duration(rounds+1) * electionTakes
	c := s.Cluster
	c.Tick = 100 * time.Millisecond // who leads has to outlive short cuts, with what it has decided
	c.Nodes = nil
	for i := range int32(6) {
		c.Nodes = append(c.Nodes, workload.ClusterNode{Name: name(i), ID: i + 1, Controller: i < 3, Broker: i >= 3})
	}
	rng := workload.Stream(seed, "elections", 0)
	for i := range rounds {
		at := electionTakes/2 + time.Duration(i)*electionTakes + time.Duration(rng.Int64N(int64(time.Second)))
		broker := name(3 + rng.Int32N(3))
		goes := func(k fault.Kind, target string, at, lasts time.Duration) {
			s.Nemesis = append(s.Nemesis, fault.Step{At: host.Time(at), Nth: 1, Kind: k, Target: target, Arg: rng.Uint64(),
				For: lasts})
		}
		hears := func(k fault.Kind, way string, at, lasts time.Duration) { // between the broker and each controller
			for j := range int32(3) {
				goes(k, fmt.Sprintf(way, broker, name(j)), at, lasts)
			}
		}
		strike := workload.Strike{At: at, Kind: workload.StrikeSplit}
		switch i % 6 {
		case 0:
			strike.Grace, strike.Nodes = 5*time.Second, []string{broker}
			strike.Slow = i%12 == 6
		case 1:
			strike.Grace = 3 * time.Second
		case 2:
			hears(fault.Clog, "%[2]s>%[1]s", at, roundLease*2/3)
			hears(fault.CutOneWay, "%s>%s", at+300*time.Millisecond, 3*roundLease)
		case 3:
			goes(fault.ClockSkew, broker, at, 3*roundLease)
			hears(fault.Partition, "%s>%s", at+10*time.Millisecond, 2*roundLease)
		case 4:
			hears(fault.Partition, "%s>%s", at, roundLease)
			for j := range int32(3) {
				goes(fault.Partition, name(j)+">"+name((j+1)%3), at+roundLease, 400*time.Millisecond)
			}
		case 5:
			goes(fault.StoreOutage, workload.StoreSide, at, 6*roundLease) // or the third is done with the WAL by then
			strike.Kind, strike.Where, strike.Grace = workload.StrikeZombie, workload.BeforeAttach, 2*roundLease
			strike.Nodes = []string{name(3), name(4), name(5)}
			c.Strikes = append(c.Strikes, strike)
			strike.At, strike.Where, strike.Grace = at+time.Millisecond, workload.BeforeSync, 4*roundLease
			strike.Nodes = nil // who owns the partition
		}
		if strike.Grace > 0 {
			c.Strikes = append(c.Strikes, strike)
		}
	}
	return s
}
