package run

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/sim/workload"
)

// someSeeds is how many seeds a sweep must have before it can fail because none of them had something to survive.
const someSeeds = 40

// manySeeds is how many it takes to be sure of what is rarer.
const manySeeds = 200

func (s *Summary) addCluster(c *workload.ClusterCounts) {
	if c == nil {
		return
	}
	if s.Cluster == nil {
		s.Cluster = &workload.ClusterCounts{}
	}
	sum := s.Cluster
	sum.Moves += c.Moves
	sum.Takeovers += c.Takeovers
	sum.Zombies += c.Zombies
	sum.Splits += c.Splits
	sum.Still += c.Still
	sum.Joined += c.Joined
	sum.Removed += c.Removed
	sum.Blank += c.Blank
	sum.Stolen += c.Stolen
	sum.Notices += c.Notices
	sum.Left += c.Left
	sum.Drains += c.Drains
	sum.Gone += c.Gone
	sum.Frozen += c.Frozen
	sum.Fenced += c.Fenced
	sum.Spoilt += c.Spoilt
	sum.RaftPromises += c.RaftPromises
	sum.Elastic.Add(c.Elastic)
}

// happening is something that a long sweep is there for, and how often it had it.
type happening struct {
	what string
	n    int
}

// idle is missed for a sweep that is long enough to be asked for it.
func (s *Summary) idle() []string {
	if s.Done() < someSeeds && !s.covering {
		return nil
	}
	return s.missed()
}

// missed lists what a long sweep is there for and this one had none of.
func (s *Summary) missed() (list []string) {
	if s.Load != "" {
		return nil
	}
	had := []happening{
		{"produces with an unknown outcome", s.Counts.Unknown}, {"commits rejected for a stale generation", s.Counts.Fenced},
		{"records restored by recovery", s.Counts.Recovered},
		{"committed transactions", s.Counts.TxnsCommitted}, {"aborted transactions", s.Counts.TxnsAborted},
	}
	if s.core {
		if s.Cluster != nil && s.Done() >= manySeeds {
			had = append(had, happening{"corrupt WALs", s.Cluster.Spoilt})
		}
		for _, name := range []string{
			workload.WorkStaleLeaders, workload.WorkStaleGroups, workload.WorkStaleTransactions,
			workload.WorkHeldRequests, workload.WorkStormyEnrollments,
		} {
			had = append(had, happening{name, s.Work[name]})
		}
		return neverHad(append(had, s.pendingEvents()...))
	}
	had = slices.Concat(had, s.featureWork(), s.falsifications())
	if c := s.Cluster; c != nil {
		had = append(had, []happening{
			{"moves", c.Moves}, {"takeovers", c.Takeovers}, {"zombies", c.Zombies}, {"splits", c.Splits},
			{"frozen clocks", c.Still},
			{"nodes that joined", c.Joined}, {"controllers removed", c.Removed}, {"disks replaced", c.Blank},
			{"volumes detached from running nodes", c.Stolen}, {"notices", c.Notices}, {"losses", c.Gone},
			{"drains", c.Drains}, {"nodes frozen", c.Frozen},
			{"fences", c.Fenced},
		}...)
	}
	if s.Cluster != nil && s.Done() >= manySeeds {
		elastic := s.Cluster.Elastic
		had = append(had, happening{"balancer moves", elastic.Balanced},
			happening{"scale-ins", elastic.Terminated}, happening{"spot reclaims", elastic.Reclaimed})
	}
	return neverHad(had)
}

func neverHad(had []happening) (list []string) {
	for _, x := range had {
		if x.n == 0 {
			list = append(list, x.what)
		}
	}
	return list
}

func writeCluster(b *strings.Builder, c *workload.ClusterCounts) {
	if c == nil {
		return
	}
	fmt.Fprintf(b, "cluster: %d moves, %d WALs taken over, %d pauses within a commit, %d of them with a frozen clock, "+
		"%d network partitions, %d nodes joined, %d controllers removed, %d nodes with new disks, %d volumes detached from "+
		"running machines, %d notices, %d drained in time, %d drains, %d nodes permanently lost, %d frozen, %d stopped "+
		"by fencing, %d WALs corrupted beyond the fault model\n",
		c.Moves, c.Takeovers, c.Zombies, c.Still, c.Splits, c.Joined, c.Removed, c.Blank, c.Stolen, c.Notices,
		c.Left, c.Drains, c.Gone, c.Frozen, c.Fenced, c.Spoilt)
	if c.Elastic != (workload.ElasticCounts{}) {
		fmt.Fprintf(b, "elastic: %s\n", c.Elastic)
	}
}
