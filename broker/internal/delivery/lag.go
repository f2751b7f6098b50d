package delivery

import (
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/lag"
)

// Position is a group's progress in a partition. A committed offset is a Progress with only a Floor.
type Position struct {
	Key
	queue.Progress
	Spilled int64 // delayed messages that wait outside the partition

	LogStart int64         // set by In
	gaps     []replica.Gap // set by In
}

// In returns p with what the metadata knows of its partition, which Lag and Settled need.
func (p Position) In(topics *replica.Topics) Position {
	p.LogStart = topics.LogStart(p.Topic, p.Partition)
	p.gaps = topics.Gaps(p.Topic, p.Partition)
	return p
}

// Lag returns the group's lag in a partition that ends at end.
func (p Position) Lag(end int64) int64 { return lag.Of(p.LogStart, end, p.Floor, p.Settled) }

// Settled counts the offsets of [from, to) that are done or in a gap, less the spilled messages, which are done in the
// partition but still wait.
func (p Position) Settled(from, to int64) int64 {
	p.Floor = max(0, p.Floor) // lag.NoCommit would overflow Remaining
	open := func(from, to int64) int64 { return max(0, p.Remaining(to)-p.Remaining(from)) }
	n := to - from - open(from, to) - p.Spilled
	for _, g := range p.gaps {
		n += open(max(g.From, from), min(g.To, to))
	}
	return n
}

// Finished counts the offsets below the floor, and those that are done above it.
func (p Position) Finished() int64 {
	n := max(0, p.Floor)
	for _, r := range p.Runs {
		if r.Deliveries == queue.Done {
			n += r.Length
		}
	}
	return n
}

// AllPositions yields the share groups whose state is on this broker. It does not check that the broker still owns that
// state, so it is for monitoring only.
func (s *Service) AllPositions(yield func(group string, positions []Position) bool) {
	for _, p := range s.router.Open() {
		var ids []string
		_ = p.Do(func() { ids = p.store.groupIDs() }) // a stopped partition's groups belong to its successor
		for _, id := range ids {
			var positions []Position
			_ = p.Do(func() {
				for _, e := range p.store.describe(id) {
					positions = append(positions, Position{Key: e.Key, Progress: e.Progress})
				}
			})
			if !yield(id, positions) {
				return
			}
		}
	}
}

// AllPositions is Service.AllPositions for queue groups.
func (q *Queues) AllPositions(yield func(QueueGroup, []Position) bool) {
	for _, p := range q.s.router.Open() {
		var ids []QueueGroup
		_ = p.Do(func() { ids = p.store.queues.ids() })
		for _, id := range ids {
			var positions []Position
			_ = p.Do(func() { positions = p.store.queues.positions(id, q.s.h.Wall().UnixMilli()) })
			if !yield(id, positions) {
				return
			}
		}
	}
}

// Permanent yields the queue groups on this broker that never expire, with their labels. It is for monitoring only.
func (q *Queues) Permanent(yield func(id QueueGroup, label string) bool) {
	for _, p := range q.s.router.Open() {
		var ids []QueueGroup
		var labels []string
		_ = p.Do(func() { // a stopped partition's groups belong to its successor
			for _, id := range p.store.queues.ids() {
				if g := p.store.queues.groups[id]; g.expires == neverExpires {
					ids = append(ids, id)
					labels = append(labels, g.label)
				}
			}
		})
		for i, id := range ids {
			if !yield(id, labels[i]) {
				return
			}
		}
	}
}

func (t *queueTable) positions(id QueueGroup, now int64) (list []Position) {
	if g := t.groups[id]; g != nil {
		for i := range g.partitions {
			p := &g.partitions[i]
			list = append(list, Position{Key: Key{id.Topic, p.index}, Progress: p.Progress(), Spilled: p.CountSpilled(now)})
		}
	}
	return list
}

// Reports tells whether this broker is the one to report a group of the topic t: whether AllPositions would yield the
// group here if it had state. Until the state topic exists, the leader of t's first partition reports it.
func (q *Queues) Reports(t *replica.Topic, name string) bool {
	if q.s.router.Topic() == nil {
		return t.Partitions[0].Replica != nil
	}
	_, err := q.s.router.Route(QueueGroup{t.ID, name}.key())
	return err == nil
}
