package group

import (
	"cmp"
	"slices"

	"github.com/weirmq/weir/broker/internal/groupcoord/assignor"
)

// The server-side assignors.
const (
	uniformAssignor = "uniform"
	rangeAssignor   = "range"
)

// subscriptionKey appends bytes that are equal for members with the same subscription.
func (m *consumerMember) subscriptionKey(p []byte) []byte {
	p = appendString(p, m.filter.Key)
	return appendStrings(appendString(p, m.regex), m.topics)
}

// subscribedTopics returns the existing topics that m subscribes to.
func (cg *consumerGroup) subscribedTopics(m *consumerMember) (topics []assignor.Topic) {
	for _, name := range m.topics {
		if t, ok := cg.catalog.find(name); ok {
			topics = append(topics, assignor.Topic{ID: t.ID, Partitions: t.Partitions})
		}
	}
	for _, t := range cg.matchedTopics(m.regex) {
		if _, named := slices.BinarySearch(m.topics, t.Name); !named && m.filter.allows(t.Name) {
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
	// lead is the votes for range minus the votes for uniform. A tie goes to uniform.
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

// updateTargets runs the assignor if the group, topics or racks have changed. A new target always has a new epoch.
func (cg *consumerGroup) updateTargets() {
	if catalog := cg.g.coord.catalog; catalog != cg.catalog || cg.matching {
		cg.catalog, cg.subscriptions = catalog, nil
	} else if cg.targetEpoch == cg.epoch && !cg.racksChanged() {
		return
	}
	cg.matching = !cg.matchPatterns()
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
	cg.targetEpoch, cg.derived = cg.epoch, cg.derivedMemory()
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
				topics = cg.subscribedTopics(m)
			}
			at = len(in.Subscriptions)
			index[string(key)], resolved[string(key)] = at, topics
			in.Subscriptions = append(in.Subscriptions, topics)
		}
		in.Members = append(in.Members, assignor.Member{Subscription: at, Previous: m.target, Rack: m.rack})
	}
	cg.subscriptions = resolved
	in.Racks = cg.currentRacks()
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
	// A member that has not reported its partitions is assumed to own them all still.
	ownsAny := func(s partitionSet) bool { return len(s) > 0 && (owned == nil || slices.ContainsFunc(s, owned.has)) }
	if ownsAny(m.revoking) {
		return
	}
	next := m.memberState
	next.previousEpoch = m.epoch
	keep, revoke := m.assigned.split(m.target.has)
	if ownsAny(revoke) {
		next.assigned, next.revoking = keep, revoke
		// The member has confirmed one revocation and gets another straight away.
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
