package cluster

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/workload"
)

// drawDNS makes the nodes of one run in four reach each other by name, with DNS faults on one node or on all.
func drawDNS(rng *rand.Rand, s *workload.Settings) {
	if rng.IntN(4) > 0 {
		return
	}
	c := s.Cluster
	c.DNS, c.NewAddresses = true, rng.IntN(4) > 0
	for _, kind := range []fault.Kind{fault.DNSOutage, fault.DNSLoss, fault.DNSSlow} {
		step := fault.Step{At: host.Time(rng.Int64N(int64(s.Duration))), Nth: 1, Kind: kind, Arg: rng.Uint64()}
		step.For = workload.Between(rng, time.Second, s.Duration)
		victim, all := rng.IntN(len(c.Nodes)), rng.IntN(3) > 0
		for i := range c.Nodes {
			if all || i == victim {
				step.Target = c.Nodes[i].Name
				s.Nemesis = append(s.Nemesis, step)
			}
		}
	}
	slices.SortStableFunc(s.Nemesis, func(a, b fault.Step) int { return cmp.Compare(a.At, b.At) })
}

// useDNS gives the node's machine a resolver, if the run has names.
func (n *node) useDNS() {
	c := n.r.set.Cluster
	if !c.DNS {
		return
	}
	n.m.UseDNS(sim.DNSConfig{NewAddresses: c.NewAddresses, OnStall: func(name string, waited time.Duration) {
		n.r.crowd.Fail("online:DNSFallback", "%s has resolved %s before, but did not dial it for %v while DNS failed",
			n.Name, name, waited)
	}})
}
