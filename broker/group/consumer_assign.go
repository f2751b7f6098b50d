package group

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/weirmq/weir/broker/internal/assignor"
)

// The server-side assignors.
const (
	uniformAssignor = "uniform"
	rangeAssignor   = "range"
)

// regexMax bounds a subscription's regular expression, which is matched against every topic name.
const regexMax = 16 << 10

// compileRegex returns a test for the names that match expr as a whole. An empty expr matches none.
func compileRegex(expr string) (func(name string) bool, error) {
	none := func(string) bool { return false }
	if expr == "" {
		return none, nil
	}
	if len(expr) > regexMax {
		return none, fmt.Errorf("it has %d bytes, and the limit is %d", len(expr), regexMax)
	}
	if parsed, err := syntax.Parse(expr, syntax.Perl); err == nil && expandedSize(parsed) > 2*regexMax {
		return none, errors.New("its counted repetitions are too large; use * or + instead")
	}
	re, err := regexp.Compile(expr)
	if err != nil {
		return none, err
	}
	re.Longest()
	return func(name string) bool { return len(re.FindString(name)) == len(name) }, nil
}

// expandedSize estimates the number of instructions that re compiles to.
func expandedSize(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += expandedSize(sub)
	}
	return n * max(1, re.Min, re.Max)
}

// subscriptionKey appends bytes that are equal for members with the same subscription.
func (m *memberState) subscriptionKey(p []byte) []byte {
	return appendStrings(appendString(p, m.regex), m.topics)
}

// subscribedTopics returns the existing topics that m subscribes to.
func (m *memberState) subscribedTopics(c *Catalog) (topics []assignor.Topic) {
	for _, name := range m.topics {
		if t, ok := c.find(name); ok {
			topics = append(topics, assignor.Topic{ID: t.ID, Partitions: t.Partitions})
		}
	}
	if m.regex == "" {
		return topics
	}
	matches, _ := compileRegex(m.regex) // it compiled when the member sent it
	for _, t := range c.topics {
		if _, named := slices.BinarySearch(m.topics, t.Name); !named && matches(t.Name) {
			topics = append(topics, assignor.Topic{ID: t.ID, Partitions: t.Partitions})
		}
	}
	return topics
}

// assignorName is the assignor that most members ask for.
func (cg *consumerGroup) assignorName() string {
	if cg.share {
		return shareAssignor
	}
	lead := 0
	for _, m := range cg.members {
		switch m.assignor {
		case rangeAssignor:
			lead++
		case uniformAssignor:
			lead--
		}
	}
	if lead > 0 {
		return rangeAssignor
	}
	return uniformAssignor
}

// updateTargets runs the assignor if the group or the topics have changed. A new target always has a new epoch.
func (cg *consumerGroup) updateTargets() {
	if catalog := cg.g.coord.catalog; catalog != cg.catalog {
		cg.catalog, cg.subscriptions = catalog, nil
	} else if cg.targetEpoch == cg.epoch {
		return
	}
	members, assign := cg.members, assignor.Uniform
	switch cg.assignorName() {
	case shareAssignor:
		assign = assignor.Share
	case rangeAssignor:
		// Static members come first, by instance id, so that their ranges survive their restarts.
		members, assign = slices.Clone(members), assignor.Range
		slices.SortStableFunc(members, func(a, b *consumerMember) int {
			return cmp.Or(cmp.Compare(min(1, len(b.instance)), min(1, len(a.instance))), cmp.Compare(a.instance, b.instance))
		})
	}
	for i, target := range assign(cg.assignorInput(members)) {
		if cg.targetEpoch == cg.epoch && !slices.Equal(members[i].target, target) {
			cg.bumpEpoch()
		}
		members[i].target = target
	}
	cg.targetEpoch = cg.epoch
}

func (cg *consumerGroup) assignorInput(members []*consumerMember) (in assignor.Group) {
	index, resolved := map[string]int{}, map[string][]assignor.Topic{}
	var key []byte
	for _, m := range members {
		key = m.subscriptionKey(key[:0])
		at, seen := index[string(key)]
		if !seen {
			topics, cached := cg.subscriptions[string(key)]
			if !cached {
				topics = m.subscribedTopics(cg.catalog)
			}
			at = len(in.Subscriptions)
			index[string(key)], resolved[string(key)] = at, topics
			in.Subscriptions = append(in.Subscriptions, topics)
		}
		in.Members = append(in.Members, assignor.Member{Subscription: at, Previous: m.target})
	}
	cg.subscriptions = resolved
	return in
}

// available returns the partitions of m's target that no other member owns.
func (cg *consumerGroup) available(m *consumerMember) partitionSet {
	free, _ := m.target.split(func(p assignor.Partition) bool { return cg.owners[p] == nil || cg.owners[p] == m })
	return free
}

// reconcile moves m one step towards its target. It first revokes what m must give up. Once m has confirmed that, m
// gets the target's epoch, and each new partition as soon as the previous owner has released it. owned is what m
// reports that it owns, or nil if it did not report.
func (cg *consumerGroup) reconcile(m *consumerMember, owned partitionSet) {
	ownsAny := func(s partitionSet) bool { return len(s) > 0 && (owned == nil || slices.ContainsFunc(s, owned.has)) }
	if ownsAny(m.revoking) {
		return
	}
	next := m.memberState
	next.previousEpoch = m.epoch
	keep, revoke := m.assigned.split(m.target.has)
	if ownsAny(revoke) {
		next.assigned, next.revoking = keep, revoke
		if len(m.revoking) > 0 {
			next.epoch = min(m.epoch+1, cg.targetEpoch)
		}
		if cg.admit(m, &next) == OK {
			cg.setDeadline(cg.put(m, next))
		}
		return
	}
	next.epoch, next.assigned, next.revoking = cg.targetEpoch, cg.available(m), nil
	if len(next.assigned) > len(keep) && cg.admit(m, &next) != OK {
		next.assigned = keep // a later heartbeat tries again
	}
	if next.epoch != m.epoch || len(m.revoking) > 0 || !slices.Equal(next.assigned, m.assigned) {
		cg.put(m, next).deadline = 0
	}
}

// subscription returns a test for the topics that any member subscribes to.
func (cg *consumerGroup) subscription() func(topic string) bool {
	names, expressions := map[string]bool{}, map[string]bool{}
	var matchers []func(string) bool
	for _, m := range cg.members {
		for _, t := range m.topics {
			names[t] = true
		}
		if !expressions[m.regex] {
			matches, _ := compileRegex(m.regex) // it compiled when the member sent it
			expressions[m.regex], matchers = true, append(matchers, matches)
		}
	}
	return matchAny(names, matchers)
}

// matchAny returns a test for the topics that are in known or pass a matcher. It adds each result to known, because
// callers ask once per partition and a match can take milliseconds.
func matchAny(known map[string]bool, matchers []func(string) bool) func(topic string) bool {
	return func(topic string) bool {
		if _, ok := known[topic]; !ok {
			known[topic] = slices.ContainsFunc(matchers, func(matches func(string) bool) bool { return matches(topic) })
		}
		return known[topic]
	}
}
