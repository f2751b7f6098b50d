package delivery

import (
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

var errTenantGroups = replica.Explain(ErrQueuesFull, "the tenant has as many consumer groups and shared subscriptions "+
	"as it may; delete unused ones, or ask the operator to raise --"+tenant.Groups.Flag()+" with weir tenant alter")

// submitWithinLimit is submitQueue, but refuses to create a named group if its tenant has reached its limit. It counts
// only the groups whose state is on this broker.
func (q *Queues) submitWithinLimit(
	sc *host.Scope, p *statePartition, c *queueCommand, record []byte,
) (queueResult, error) {
	owner := q.limitingTenant(p, c)
	if owner == nil {
		return p.submitQueue(sc, c, record)
	}
	if err := q.creating.Acquire(sc, 1); err != nil { // so that concurrent groups count each other
		return queueResult{}, err
	}
	defer q.creating.Release(1)
	var others int64
	for id := range q.AllPositions {
		if t := q.s.Topics.ByID(id.Topic); t != nil && id.Name != "" && id != c.group && owner.Namespace.Owns(t.Name) {
			others++
		}
	}
	if others >= owner.Limits[tenant.Groups] {
		return queueResult{verdict: overLimit}, nil
	}
	return p.submitQueue(sc, c, record)
}

// limitingTenant returns the tenant of a command that creates a new group, if that tenant has a limit on groups.
// Otherwise it returns nil.
func (q *Queues) limitingTenant(p *statePartition, c *queueCommand) (owner *tenant.Tenant) {
	if c.kind != kindQueueCreate {
		return nil
	}
	q.s.Member.Meta.Read(func(s *metadata.State) { owner = tenant.Owner(s.Entities(), s.TopicName(c.group.Topic)) })
	if owner == nil || owner.Limits[tenant.Groups] == 0 {
		return nil
	}
	adds := false
	p.Locked(func() { adds = p.store.queues.adds(c) })
	if !adds {
		return nil
	}
	return owner
}

// topicName returns the stored name of a queue group's topic, whose prefix identifies the tenant. It returns "" if this
// broker does not know the topic.
func (p *statePartition) topicName(g QueueGroup) string {
	if t := p.s.Topics.ByID(g.Topic); t != nil {
		return t.Name
	}
	return ""
}

// weigh is the coordinator.Weigher of the store.
func (p *statePartition) weigh(report func(name string, bytes int)) {
	for _, id := range p.store.groupIDs() {
		entries := p.store.groups[id]
		size, runs := GroupSize(id), 0
		for i := range entries {
			size += entries[i].Size()
			runs += len(entries[i].Runs)
		}
		report(id, shareMemory(size, 1, runs))
	}
	for _, id := range p.store.queues.ids() {
		g := p.store.queues.groups[id]
		bytes := queueMemory(1, len(id.Name), len(g.partitions))
		for i := range g.partitions {
			bytes += g.partitions[i].memory()
		}
		report(p.topicName(id), bytes)
	}
}
