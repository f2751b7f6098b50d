package queueing

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math/bits"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/tenant"
	protocol "github.com/weirmq/weir/internal/window" // window is a type here
	"github.com/weirmq/weir/metadata"
)

// A delayed message waits in its own queue, as an entry of the ledger. When a ledger has too many entries, further
// ones wait in DelayTopic instead. Its partition k keeps a record for 2^k seconds at most, so each partition is a queue
// whose records expire in order. A record enters the highest partition that fits its remaining delay, and then moves
// down, or back to the end of its queue.

// DelayTopic is the internal topic of delayed messages. From feature level 7 on, each tenant has its own.
const DelayTopic = "__delay"

// delayLevels is enough for DelayMax.
const delayLevels = 20

func delayTopicSpec() replica.InternalTopic {
	return replica.InternalTopic{
		Name: DelayTopic, Partitions: delayLevels, Level: metadata.LevelRecovery, Feature: "a delayed message",
		Configs: topicconfig.QueueTopic(), PerTenant: true,
		Queue: topicconfig.Overrides{}.WithQueue(topicconfig.DelayQueue(), nil),
	}
}

// delayLevel returns the partition for a record that is due in so many milliseconds, which are above 0.
func delayLevel(remaining int64) int32 {
	seconds := (remaining + 999) / 1000
	return int32(min(bits.Len64(uint64(seconds)), delayLevels) - 1)
}

// releaseTime returns when a record leaves a partition of the delay topic. One that was stamped by a clock far ahead
// leaves at once, and is stamped anew: it would hold up those behind it.
func releaseTime(r *batch.Record, level int32, now int64) int64 {
	const aheadMs = 10_000
	if r.Timestamp > now+aheadMs {
		return now
	}
	due, latest := numberHeader(r, headerDue, 0), r.Timestamp+1000<<level
	if header(r, headerLeft) == nil {
		return max(1, min(due, latest))
	}
	// It keeps to its schedule unless clocks differ by over slackMs. stepMs is the coarsest rounding of a timer within a
	// second: a record that has no timer must not overtake one that has.
	const slackMs, stepMs = 1000, 8
	at := max(1, min(due-numberHeader(r, headerLeft, 0), latest+slackMs))
	return (at + stepMs - 1) / stepMs * stepMs
}

// delayTopicOf returns the topic for the new delayed messages of a namespace, which may be none.
func (l *leader) delayTopicOf(names tenant.Namespace) string {
	if names == "" || !l.hasDeliveryLevel() {
		return DelayTopic
	}
	return replica.NameForTenant(DelayTopic, names)
}

func (l *leader) createDelayTopic(names tenant.Namespace) {
	if !l.creatingDelayTopic.CompareAndSwap(false, true) {
		return
	}
	l.h.Go(l.deps.Supervisor.Root, "broker.queue.delays", func(sc *host.Scope) {
		defer l.creatingDelayTopic.Store(false)
		sc, cancel := sc.Child(l.h.Now().Add(adminTimeout))
		defer cancel()
		err := l.deps.Admin.EnsureInternalTopic(sc, l.delayTopicOf(names))
		failing.QueueUpkeep.For(l.delayTopicOf(names)).Report(l.h.Log(), err)
		if err != nil && !l.deps.Supervisor.Draining() {
			l.h.Log().Warn("failed to create the topic of delayed messages; their queues wait for it", "error", err)
			_ = l.h.Sleep(sc, adminTimeout) // spaces the attempts
		}
	})
}

// move is a record on its way to another partition. It is finished here only when the copy is durable there.
type move struct {
	offset int64
	to     forward.Partition
	copy   batch.Record
	dead   bool       // it is a dead letter
	home   bool       // it returns from the delay topic
	route  *deadRoute // instead of to
	// exchange has delayed the record, and routes it now, instead of to.
	exchange string
	// groupTopic stands for to, until beginMove has found or created it.
	groupTopic string
}

func (m *move) site() callsite.Site {
	switch {
	case m.dead:
		return callsite.AppendDeadLetter
	case m.home:
		return callsite.AppendDue
	}
	return callsite.AppendDelayMove
}

// planMove makes the copy of a record, which keeps its id and its time of sending.
func (u *unit) planMove(p *policy, r *batch.Record, reason queue.Reason, now int64) move {
	if p.relay {
		return u.planRelay(r, now)
	}
	id := idOf(u.address(), r)
	m := move{offset: r.Offset, copy: batch.Record{Key: r.Key, Value: r.Value, Headers: usersHeaders(r)}}
	m.copy.Headers = append(m.copy.Headers, batch.Header{Key: headerID, Value: hex.AppendEncode(nil, id[:])},
		newNumberHeader(headerSent, numberHeader(r, headerSent, r.Timestamp)))
	if reason == queue.Delayed {
		due := dueOf(p.settings, r)
		m.to = forward.Partition{Topic: p.delays, Index: delayLevel(due - now)}
		m.copy.Headers = append(m.copy.Headers, newNumberHeader(headerDue, due), newNumberHeader(headerSpilled, r.Offset),
			newTargetHeader(u.address()))
		return m
	}
	m.dead, m.groupTopic = true, p.groupTopic
	if p.settings.DeadRoute.Enabled {
		m.route = planDeadRoute(p, r, &m.copy, reason, now)
		if reached, parked := u.d.Reached(r.Offset); parked {
			m.route.receipts = newReceipts(u.h, reached)
		}
		return m
	}
	m.to = forward.Partition{Topic: p.deadLetters, Index: forward.PartitionOf(r.Key, p.deadLetterPartitions)}
	if p.stampsCounts && reason == queue.Exhausted {
		m.copy.Headers = append(m.copy.Headers, newNumberHeader(headerReceives, int64(earlierCount(r))+int64(p.MaxCount)))
	}
	source := p.names.Strip(p.name) // the tenant's Kafka consumers see the header
	m.copy.Headers = append(m.copy.Headers, batch.Header{Key: headerSource, Value: []byte(source)})
	return m
}

func newTargetHeader(to forward.Partition) batch.Header {
	return batch.Header{Key: headerTarget, Value: hex.AppendEncode(nil, partitionBytes(to))}
}

// planRelay moves a record of the delay topic down, or home once it is due.
func (u *unit) planRelay(r *batch.Record, now int64) move {
	m := move{offset: r.Offset, copy: batch.Record{Key: r.Key, Value: r.Value}}
	m.copy.Headers = withoutHeader(r.Headers, headerLeft)
	if delayMs := numberHeader(r, headerLeft, 0); delayMs > 0 {
		level, leftMs := nextHop(delayMs)
		m.to = forward.Partition{Topic: u.partition.TopicID(), Index: level}
		m.copy.Headers = append(m.copy.Headers, newNumberHeader(headerLeft, leftMs))
		return m
	}
	if due := numberHeader(r, headerDue, 0); due > now {
		m.to = forward.Partition{Topic: u.partition.TopicID(), Index: delayLevel(due - now)}
		return m
	}
	m.exchange = string(header(r, headerDelayedBy))
	if m.exchange != "" {
		m.copy.Headers = withoutHeader(m.copy.Headers, headerDelayedBy)
		return m
	}
	m.home = true
	m.copy.Headers = slices.DeleteFunc(slices.Clone(r.Headers), func(h batch.Header) bool { return h.Key == headerTarget })
	target, _ := hex.DecodeString(string(header(r, headerTarget)))
	if n := len(m.to.Topic); len(target) == n+4 { // otherwise it has no queue, as if that was deleted
		m.to = forward.Partition{Topic: metadata.UUID(target[:n]), Index: int32(binary.BigEndian.Uint32(target[n:]))}
	}
	return m
}

// beginMoves follows a write, so that a leader that was replaced cannot copy a message that was accepted since.
func (u *unit) beginMoves(sc *host.Scope, moves []move) {
	var synced error
	if slices.ContainsFunc(moves, func(m move) bool { return m.route != nil || m.exchange != "" }) {
		synced = u.routes.Sync(sc)
	}
	for _, m := range moves {
		protocol.Enter(u.h, protocol.QueueMoveDue)
		u.beginMove(m, synced)
	}
}

func (u *unit) beginMove(m move, synced error) {
	if m.groupTopic != "" {
		u.h.Go(u.deps.Supervisor.Root, "broker.queue.deadletter", func(sc *host.Scope) { u.moveToGroupTopic(sc, m) })
		return
	}
	if m.route != nil && m.route.receipts != nil {
		u.routes.sendDeadLetter(m.route, &m.copy, synced, func(err error) { endParkedMove(u, &m, err) })
		return
	}
	target := u.deps.Topics.ByID(m.to.Topic)
	done := func(_ int, _ int64, err error) {
		if m.home && errors.Is(err, replica.ErrUnknownPartition) && !u.exists(m.to.Topic) {
			err = nil // it goes with its queue
		}
		if errors.Is(err, ErrFull) { // as in RabbitMQ, the limit of its next queue drops it
			err = nil
		} else if errors.Is(err, errUnroutable) {
			err = nil
			u.Counters.Unroutable.Add(1)
		} else if err == nil && m.dead {
			u.Counters.DeadLettered.Add(1)
		}
		if err != nil && m.dead {
			u.noteStall("cannot move its dead letters: " + err.Error())
		}
		if err != nil && m.home && target != nil {
			u.NoteStall(target.Name, "cannot take its delayed messages: "+err.Error())
		}
		if u.endMove(m.offset, err == nil) && !u.deps.Supervisor.Draining() {
			u.h.Log().Warn("failed to move a dead or delayed message; it stays in its queue, and is tried again",
				"topic_id", u.partition.TopicID(), "offset", m.offset, "to_topic_id", m.to.Topic, "error", err)
		}
		u.partition.VisitQueueBy(u.wall() + promptVisitMs)
	}
	if m.route != nil {
		u.routes.sendDeadLetter(m.route, &m.copy, synced, func(err error) { done(0, -1, err) })
		return
	}
	if m.exchange != "" {
		u.routes.sendDue(u.partition.TopicID(), m.exchange, &m.copy, synced, func(err error) { done(0, -1, err) })
		return
	}
	// Waiting for the timeout would use up the room for moves, which all queues share in the delay topic.
	if target != nil && target.Has(m.to.Index) && target.Partitions[m.to.Index].Offline != "" {
		done(0, -1, replica.Explain(replica.ErrStorage, target.Partitions[m.to.Index].Offline))
		return
	}
	if target != nil && m.dead {
		u.routes.expectPriority(m.copy.Headers, target)
	}
	u.gates.publish(&forward.Publication{Site: m.site(), To: m.to, Records: []batch.Record{m.copy}, Done: done})
}

// endMove reports whether this is the first of a series of failures.
func (u *unit) endMove(offset int64, durable bool) (firstFailure bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	firstFailure, u.moveFailed = !durable && !u.moveFailed, !durable
	if !durable {
		probe.Hit(probe.QueueMoveFailed)
	}
	u.d.Moved(offset, durable, u.wall())
	u.movedWrite = u.commitLocked()
	u.announce()
	return firstFailure
}

// keepOperation follows a scan under replica.Replica.BeginOperation. One operation covers all moves of the unit, until
// the end of the last is stored. u.mu is held.
func (u *unit) keepOperation(hasBegunMoves bool) {
	if hasBegunMoves && !u.inOperation {
		u.inOperation = true
		return
	}
	u.partition.EndOperation()
}

// reviewOperation lets the partition go once no move is left half done, or the unit has ended. u.mu is held.
func (u *unit) reviewOperation() {
	if u.inOperation && (u.err != nil || u.d.Moving() == 0 && u.stored >= u.movedWrite) {
		u.inOperation = false
		u.partition.EndOperation()
	}
}
