package remoting

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	wire "github.com/weirmq/weir/broker/messaging/remoting/remotingwire"
	"github.com/weirmq/weir/broker/messaging/remoting/roster"
	"github.com/weirmq/weir/internal/host"
)

// resetOffsets serves resetOffsetByTime and skipAccumulatedMessage. reset.go describes how running consumers follow.
func (a *administration) resetOffsets(k *call) error {
	name, topic := k.request.Fields.Get("group"), k.request.Fields.Get("topic")
	group, err := k.group(name)
	if err := cmp.Or(err, k.authorize(topic, acl.Read)); err != nil {
		return err
	}
	t, err := k.find(topic)
	if err != nil {
		return err
	}
	if err := refuseQueue(t); err != nil {
		return err
	}
	g, err := a.progressOf(k, group)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(g.Consumers, func(c profile) bool { return c.Broadcasts }):
		return refuse(wire.InvalidParameter,
			"the group %s has broadcast consumers, which keep their offsets in their own files", name)
	case len(g.committed) == 0 && len(g.Consumers) == 0 && k.live(retryPrefix+name) == nil:
		return refuse(wire.SubscriptionGroupNotExist, "the group %s does not exist; mqadmin updateSubGroup creates it", name)
	}
	targets, err := a.resetTargets(k, t)
	if err != nil {
		return err
	}
	moves, rows, err := a.planReset(k, g, t, targets)
	if err != nil {
		return err
	}
	if g.isOnlyGRPC() { // it may have yet to read this topic, and its clients would not look at remoting offsets
		if err := a.queueGroups.Create(k.sc, queuedef.Queue{Name: t.Name, Group: group, Consumer: true}, 0); err != nil {
			return err
		}
	}
	if err := a.storeReset(k, group, t, moves); err != nil {
		return err
	}
	return respondWithQueues(k, rows, nil)
}

// planReset returns the targets to store, and the offsets that the group then has. Only a forced reset skips messages.
func (a *administration) planReset(
	k *call, g *groupProgress, t *replica.Topic, targets []roster.Position,
) (moves []roster.Position, rows []queueRow[int64], err error) {
	// A request with an offset of its own has isForce false, although it means that offset.
	onlyBack := !isTrue(k.request.Fields.Get("isForce")) && k.optional("offset", -1) < 0
	for _, to := range targets {
		current, exists := g.committed[to.Queue]
		if onlyBack && !exists {
			current, err = a.offsets.initialOffset(k.sc, to.Queue)
			if err != nil {
				return nil, nil, err
			}
		}
		if onlyBack && current >= 0 && to.Offset > current {
			to.Offset = current
		} else {
			moves = append(moves, to)
		}
		rows = append(rows, queueRow[int64]{queueOf(k.client, t, to.Queue.Index), to.Offset})
	}
	return moves, rows, nil
}

// resetTargets returns the offsets that a reset asks for, in one queue or in all.
func (a *administration) resetTargets(k *call, t *replica.Topic) ([]roster.Position, error) {
	id := k.optional("queueId", -1)
	offset := k.optional("offset", -1)
	at := k.optional("timestamp", math.MinInt64)
	switch {
	case k.badField != nil:
		return nil, k.badField
	case offset != -1:
		return a.exactTarget(k, t, id, offset)
	case at < replica.Latest: // which is -1, as in RocketMQ
		return nil, refuse(wire.InvalidParameter, "the field timestamp must be a time in milliseconds, or -1 for the end")
	}
	if _, err := k.partition(t, max(id, 0)); err != nil {
		return nil, err
	}
	var targets []roster.Position
	for i := range int32(len(t.Partitions)) {
		if id < 0 || id == int64(i) {
			targets = append(targets, roster.Position{Queue: forward.Partition{Topic: t.ID, Index: i}})
		}
	}
	if err := holdRows(k, len(targets)); err != nil {
		return nil, err
	}
	return targets, a.each(k.sc, len(targets), func(sc *host.Scope, i int) (err error) {
		targets[i].Offset, err = a.offsets.search(sc, targets[i].Queue, at)
		return err
	})
}

func (a *administration) exactTarget(k *call, t *replica.Topic, id, offset int64) ([]roster.Position, error) {
	p, err := k.partition(t, id)
	if err != nil {
		return nil, err
	}
	start, end, err := a.forwarder.Offsets(k.sc, p)
	if err == nil && (offset < start || offset > end) {
		err = refuse(wire.InvalidParameter, "the offset is %d, but queue %d has the offsets %d to %d", offset, id, start, end)
	}
	return []roster.Position{{Queue: p, Offset: offset}}, err
}

// storeReset moves the group's gRPC clients if they read the topic, and otherwise its remoting clients.
func (a *administration) storeReset(k *call, group string, t *replica.Topic, moves []roster.Position) error {
	isGRPC, err := a.queueGroups.HasConsumers(k.sc, group, t.Name, 0)
	if err != nil {
		return err
	}
	if isGRPC {
		return a.each(k.sc, len(moves), func(sc *host.Scope, i int) error {
			to := moves[i]
			err := a.queueGroups.Reset(sc, group, t.Name, to.Queue.Index, to.Offset)
			k.client.LogChange(access.OffsetReset(group, t.Name, to.Queue.Index, to.Offset), err)
			return err
		})
	}
	err = a.roster.Reset(k.sc, group, moves)
	news := question{Kind: tellReset, Group: group}
	for _, to := range moves {
		k.client.LogChange(access.OffsetReset(group, t.Name, to.Queue.Index, to.Offset), err)
		news.Queues = append(news.Queues, queueProgress{Topic: t.ID, Partition: to.Queue.Index, Offset: to.Offset})
	}
	if err == nil {
		_, _ = a.survey(k, news) // a broker that misses it learns of the reset from its next commit
	}
	return err
}
