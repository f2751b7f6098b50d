package clustersettings

import (
	"slices"
	"time"
)

// How long a node must be down before the others can change a setting without it.
const (
	// overruleAfter applies if at least two of the voting nodes run, and at least half. It is longer than a restart.
	overruleAfter = time.Minute
	// forgetAfter applies if at least two brokers run.
	forgetAfter = time.Hour
	// abandonAfter applies to a broker that the metadata no longer lists, even if only one other runs.
	abandonAfter = 24 * time.Hour
)

// Node is one member of the cluster.
type Node struct {
	ID      int32
	Flags   Flags         // nil for a broker whose flags are not known yet
	Down    time.Duration // for how long it has been seen down; 0 if it runs
	Retired bool          // a broker of the autoscaler whose instance is gone
	Removed bool          // a broker that the metadata no longer lists; it may return
}

// State is what the cluster has decided.
type State struct {
	// Decided is false until the flags of every broker have been known at once. Until then, Values delete nothing
	// that an unknown broker may want to keep.
	Decided bool
	Values  Values
	// Restored marks the values that a restore brought and that no flag has replaced. They hold without a flag.
	Restored [count]bool
}

// vote is the value that one node asks for.
type vote struct {
	node  *Node
	value int64
}

// Decide returns the next state, and the nodes whose flags no longer count. nodes is sorted by id.
//
// A limit that deletes data falls only as far as every node allows, and holds only while more than half of the nodes
// ask for it or a lower one. Any other setting follows the majority.
func Decide(s State, nodes []Node) (next State, forget []int32) {
	nodes, forget = withoutForgotten(nodes)
	if !slices.ContainsFunc(nodes, runningBroker) {
		return s, nil
	}
	next = s
	next.Decided = true
	for id := range count {
		votes, overruled := withoutOverruled(s.votes(id, nodes))
		if !s.Decided && slices.ContainsFunc(votes, func(v vote) bool { return v.node.Flags == nil }) {
			next.Decided = false
		}
		next.Values[id] = s.elect(id, votes)
		next.Restored[id] = s.Restored[id] && slices.ContainsFunc(votes, func(v vote) bool {
			_, given := v.node.Flags.value(id)
			return !given
		})
		if next.Values[id] != s.Values[id] {
			// Forget the overruled nodes for good. Otherwise the next leader, which has not seen them down for as long, would
			// count their votes again and undo the change.
			forget = append(forget, overruled...)
		}
	}
	slices.Sort(forget)
	return next, slices.Compact(forget)
}

func runningBroker(n Node) bool { return n.Down == 0 && !n.Flags.controllerOnly() }

// withoutForgotten separates out the nodes that are not expected back. Those are an autoscaler's broker whose instance
// is gone, once other brokers have replaced it; a node that has been down for forgetAfter, if at least two brokers run,
// or it is retired, or its flags are unknown; and a removed broker that has been down for abandonAfter.
func withoutForgotten(nodes []Node) (rest []Node, forgotten []int32) {
	brokers, fleet := 0, false
	for _, n := range nodes {
		if runningBroker(n) {
			brokers++
			fleet = fleet || n.Flags.text(keyFleet) != ""
		}
	}
	for _, n := range nodes {
		replaced := n.Retired && (brokers > 1 || fleet)
		gone := n.Down >= forgetAfter && (brokers > 1 || n.Retired || n.Flags == nil)
		if replaced || gone || n.Removed && n.Down >= abandonAfter {
			forgotten = append(forgotten, n.ID)
		} else {
			rest = append(rest, n)
		}
	}
	return rest, forgotten
}

// withoutOverruled separates out the votes of nodes that have been down for overruleAfter. It keeps all votes unless at
// least two of the voters run, and at least half of them.
func withoutOverruled(votes []vote) (rest []vote, overruled []int32) {
	running := 0
	for _, v := range votes {
		if v.node.Down == 0 {
			running++
		}
	}
	if running < 2 || 2*running < len(votes) {
		return votes, nil
	}
	for _, v := range votes {
		if v.node.Down >= overruleAfter {
			overruled = append(overruled, v.node.ID)
		} else {
			rest = append(rest, v)
		}
	}
	return rest, overruled
}

func (s State) votes(id ID, nodes []Node) (votes []vote) {
	for i := range nodes {
		if value, ok := s.asks(id, nodes[i].Flags); ok {
			votes = append(votes, vote{&nodes[i], value})
		}
	}
	return votes
}

// asks returns the value that a node's flags stand for, or false if the node abstains.
func (s State) asks(id ID, f Flags) (value int64, ok bool) {
	setting := Table[id]
	if n, given := f.value(id); given {
		return n, true
	}
	switch {
	case f.controllerOnly(): // a controller-only node has never needed these flags, so omitting one means nothing
		return 0, false
	case !s.Decided && f == nil: // its flags are unknown, so it votes only against deleting data
		return id.cautious(), setting.Has(Deletes) || id == CleanupPolicy
	case !s.Decided:
		return setting.Default, true
	case f == nil, s.Restored[id]: // unknown flags, or no flag after a restore, keep the current value
		return s.Values[id], true
	case setting.Has(Deletes): // omitting a flag by mistake must not delete more data
		return max(setting.Default, s.Values[id]), true
	case id == CleanupPolicy:
		return setting.Default & s.Values[id], true
	}
	return setting.Default, true
}

// elect returns the value of a setting, given the votes for it. A limit that deletes data rises to the median vote, but
// falls no lower than the highest vote, which is also its first value. Any other setting takes the value of a majority.
// Without one it keeps its value, or at first takes the vote of the node with the lowest id.
func (s State) elect(id ID, votes []vote) int64 {
	if len(votes) == 0 {
		return Table[id].Default
	}
	values := make([]int64, len(votes))
	for i, v := range votes {
		values[i] = v.value
	}
	slices.Sort(values)
	median, highest := values[len(values)/2], values[len(values)-1]
	first, _ := slices.BinarySearch(values, median)
	switch {
	case id == CleanupPolicy:
		return s.electPolicy(values)
	case Table[id].Has(Deletes) && s.Decided:
		return min(max(s.Values[id], median), highest)
	case Table[id].Has(Deletes):
		return highest
	case first+len(values)/2 < len(values) && values[first+len(values)/2] == median: // a majority
		return median
	case s.Decided:
		return s.Values[id]
	}
	return votes[0].value
}

// electPolicy decides the cleanup policy. Compaction and retention each delete data that the other keeps, so each is
// decided separately: it is turned on only if all nodes ask for it, and stays on while more than half do.
func (s State) electPolicy(values []int64) (policy int64) {
	for _, bit := range []int64{policyCompact, policyDelete} {
		asking := 0
		for _, v := range values {
			if v&bit != 0 {
				asking++
			}
		}
		holds := s.Decided && s.Values[CleanupPolicy]&bit != 0 && 2*asking > len(values)
		if holds || asking == len(values) {
			policy |= bit
		}
	}
	return policy
}
