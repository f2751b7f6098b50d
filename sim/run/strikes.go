package run

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/workload"
)

// weirRuns tells whether a machine of a run is one that runs weir, and no client's.
func weirRuns(r *workload.Result, machine string) bool {
	c := r.Settings.Cluster
	if c == nil {
		return machine == workload.NodeMachine
	}
	for i := range c.Nodes {
		if c.Nodes[i].Name == machine {
			return true
		}
	}
	return false
}

// describeStrike says what is done to a node, in one line.
func describeStrike(s *workload.Strike) string {
	text := string(s.Kind)
	switch s.Kind {
	case workload.StrikeKill:
		when := "before"
		if s.After {
			when = "after"
		}
		text += fmt.Sprintf(" %s its I/O call %d from now", when, s.Calls+1)
	case workload.StrikeNotice:
		text += ": its machine terminates in " + inShort(s.Grace)
	case workload.StrikeVanish:
		text += ": its machine dies without resetting a connection"
	case workload.StrikeMove:
		text += fmt.Sprintf(": partition %d is reassigned to it", s.Partition)
	case workload.StrikeDrain:
		text += ": its partitions are reassigned"
	case workload.StrikeRemove:
		text += ": it stops, and its controller leaves the quorum"
	case workload.StrikeBlank:
		text += ": it crashes and loses its local disks"
		if s.Grace > 0 {
			text += ", and the other controllers are down for " + inShort(s.Grace)
		}
	case workload.StrikeRot:
		text += ": it crashes, and a WAL frame pending upload is corrupted"
	case workload.StrikeSplit:
		text += fmt.Sprintf(": the controller leader is isolated for %s", inShort(s.Grace))
		if len(s.Nodes) > 0 {
			text += ", with " + strings.Join(s.Nodes, ", ")
		}
	case workload.StrikeRefuse:
		text += ": it runs on, but its port refuses the other nodes for " + inShort(s.Grace)
		if !s.After {
			text += ", and theirs refuse it"
		}
	case workload.StrikeZombie:
		text += ": " + describeZombie(s)
	}
	switch {
	case s.Back > 0:
		text += ", back after " + inShort(s.Back)
	case s.ForEver():
		text += ", permanently"
	}
	return text
}

func describeZombie(s *workload.Strike) string {
	where := "it syncs its next commit"
	switch {
	case s.Where == workload.BeforeWrite:
		where = "the next request reaches it"
	case s.Where == workload.BeforeAnswer:
		where = "it acknowledges its next commit"
	case s.Where == workload.BeforeAttach:
		where = "it takes over the next WAL"
	case s.Where == workload.BeforeFence, s.Where == "" && s.After:
		where = "it reads the fence word of its next commit"
	}
	text := fmt.Sprintf("paused for %s before %s", inShort(s.Grace), where)
	switch {
	case s.Slow:
		text += ", its clock slow"
	case s.Still:
		text += ", its clock frozen"
	}
	return text
}

func inShort(d time.Duration) string { return d.Round(time.Millisecond).String() }
