package seedpage

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/workload"
)

// strikeMeanings is the legend of the events that befall the nodes of a cluster.
var strikeMeanings = map[workload.StrikeKind]string{
	workload.StrikeKill:   "a machine dies at an I/O call",
	workload.StrikeStop:   "a node is stopped gracefully",
	workload.StrikeNotice: "a node gets a termination notice, as a spot instance does",
	workload.StrikeMove:   "an operator reassigns a partition",
	workload.StrikeDrain:  "an operator reassigns all partitions of a broker",
	workload.StrikeSplit:  "the controller leader is cut off from the other controllers",
	workload.StrikeRemove: "a node stops for good, and its controller leaves the quorum",
	workload.StrikeBlank:  "a machine dies, and comes back with empty local disks",
	workload.StrikeRot:    "a machine dies, and a WAL frame that is pending upload is corrupted",
	workload.StrikeVanish: "a machine dies, and none of its connections is reset",
	workload.StrikeZombie: "a broker is paused in the middle of a commit, and then goes on",
	workload.StrikeRefuse: "a firewall refuses the connections between a node and the others",
}

// aimMeanings is the legend of the faults that wait for a node to be inside a protocol window.
var aimMeanings = map[workload.AimedFault]string{
	workload.AimCrash:       "a machine loses power between two steps of a protocol",
	workload.AimPause:       "a machine stands still between two steps of a protocol",
	workload.AimStall:       "one task stands still between two steps of a protocol, and the others run on",
	workload.AimStoreOutage: "the object store stops responding between two steps of a protocol",
	workload.AimLag:         "a node hears nothing from the controllers between two steps of a protocol",
}

// DescribeStrike says what is done to a node, in one line.
func DescribeStrike(s *workload.Strike) string {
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

// DescribeAim says what an aimed fault does, in one line.
func DescribeAim(aim workload.Aim) string {
	text := fmt.Sprintf("%s inside the window %s", aim.Fault, aim.Window)
	if aim.For > 0 {
		text += " for " + aim.For.String()
	}
	return text
}
