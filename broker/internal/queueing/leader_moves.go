package queueing

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/metadata"
)

// move is a record on its way to another partition. It is finished here only when the copy is durable there.
type move struct {
	offset int64
	to     forward.Partition
	copy   batch.Record
	dead   bool             // it is a dead letter
	home   bool             // it returns from the delay topic
	route  *deadLetterRoute // instead of to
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
func (pq *partitionQueue) planMove(p *policy, r *batch.Record, reason queue.Reason, now int64) move {
	if p.relay {
		return pq.planRelay(r, now)
	}
	id := idOf(pq.address(), r)
	m := move{offset: r.Offset, copy: batch.Record{Key: r.Key, Value: r.Value, Headers: usersHeaders(r)}}
	m.copy.Headers = append(m.copy.Headers, batch.Header{Key: headerID, Value: hex.AppendEncode(nil, id[:])},
		newNumberHeader(headerSent, numberHeader(r, headerSent, r.Timestamp)))
	if reason == queue.Delayed {
		due := dueOf(p.settings, r)
		m.to = forward.Partition{Topic: p.delays, Index: delayLevel(due - now)}
		m.copy.Headers = append(m.copy.Headers, newNumberHeader(headerDue, due), newNumberHeader(headerSpilled, r.Offset),
			newTargetHeader(pq.address()))
		return m
	}
	m.dead, m.groupTopic = true, p.groupTopic
	if p.settings.DeadRoute.Enabled {
		m.route = planDeadRoute(p, r, &m.copy, reason, now)
		if reached, parked := pq.state.Reached(r.Offset); parked {
			m.route.reachedTargets = newReachedTargets(pq.cluster.Host, reached)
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

// planRelay moves a record of the delay topic down, or home once it is due.
func (pq *partitionQueue) planRelay(r *batch.Record, now int64) move {
	m := move{offset: r.Offset, copy: batch.Record{Key: r.Key, Value: r.Value}}
	m.copy.Headers = withoutHeader(r.Headers, headerLeft)
	if delayMs := numberHeader(r, headerLeft, 0); delayMs > 0 {
		level, leftMs := nextHop(delayMs)
		m.to = forward.Partition{Topic: pq.partition.TopicID(), Index: level}
		m.copy.Headers = append(m.copy.Headers, newNumberHeader(headerLeft, leftMs))
		return m
	}
	if due := numberHeader(r, headerDue, 0); due > now {
		m.to = forward.Partition{Topic: pq.partition.TopicID(), Index: delayLevel(due - now)}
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
func (pq *partitionQueue) beginMoves(sc *host.Scope, moves []move) {
	var synced error
	if slices.ContainsFunc(moves, func(m move) bool { return m.route != nil || m.exchange != "" }) {
		synced = pq.leader.exchanges.Sync(sc)
	}
	for _, m := range moves {
		window.Enter(pq.cluster.Host, window.QueueMoveDue)
		pq.beginMove(m, synced)
	}
}

func (pq *partitionQueue) beginMove(m move, synced error) {
	if m.groupTopic != "" {
		pq.cluster.Go("broker.queue.deadletter", func(sc *host.Scope) { pq.moveToGroupTopic(sc, m) })
		return
	}
	if m.route != nil && m.route.reachedTargets != nil {
		pq.leader.exchanges.SendDeadLetter(m.route, &m.copy, synced, func(err error) { endParkedMove(pq, &m, err) })
		return
	}
	target := pq.cluster.Topics.ByID(m.to.Topic)
	done := func(_ int, _ int64, err error) {
		if m.home && errors.Is(err, replica.ErrUnknownPartition) && !pq.cluster.exists(m.to.Topic) {
			err = nil // it goes with its queue
		}
		if errors.Is(err, ErrFull) { // as in RabbitMQ, the limit of its next queue drops it
			err = nil
		} else if errors.Is(err, errUnroutable) {
			err = nil
			pq.cluster.Counters.Unroutable.Add(1)
		} else if err == nil && m.dead {
			pq.cluster.Counters.DeadLettered.Add(1)
		}
		if err != nil && m.dead {
			pq.noteStall("cannot move its dead letters: " + err.Error())
		}
		if err != nil && m.home && target != nil {
			pq.cluster.NoteStall(target.Name, "cannot take its delayed messages: "+err.Error())
		}
		if pq.endMove(m.offset, err == nil) && !pq.cluster.Supervisor.Draining() {
			pq.cluster.Host.Log().Warn("failed to move a dead or delayed message; it stays in its queue, and is tried again",
				"topic_id", pq.partition.TopicID(), "offset", m.offset, "to_topic_id", m.to.Topic, "error", err)
		}
		pq.partition.VisitQueueBy(pq.cluster.wall() + promptVisitMs)
	}
	if m.route != nil {
		pq.leader.exchanges.SendDeadLetter(m.route, &m.copy, synced, func(err error) { done(0, -1, err) })
		return
	}
	if m.exchange != "" {
		pq.leader.exchanges.SendDue(pq.partition.TopicID(), m.exchange, &m.copy, synced, func(err error) { done(0, -1, err) })
		return
	}
	// Waiting for the timeout would use up the room for moves, which all queues share in the delay topic.
	if target != nil && target.Has(m.to.Index) && target.Partitions[m.to.Index].Offline != "" {
		done(0, -1, replica.Explain(replica.ErrStorage, target.Partitions[m.to.Index].Offline))
		return
	}
	if target != nil && m.dead {
		pq.cluster.expectPriority(m.copy.Headers, target)
	}
	pq.leader.exchanges.PublishAdmitted(&forward.Publication{Site: m.site(), To: m.to, Records: []batch.Record{m.copy}, Done: done})
}

// endMove reports whether this is the first of a series of failures.
func (pq *partitionQueue) endMove(offset int64, durable bool) (firstFailure bool) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	firstFailure, pq.moveFailed = !durable && !pq.moveFailed, !durable
	if !durable {
		probe.Hit(probe.QueueMoveFailed)
	}
	pq.state.Moved(offset, durable, pq.cluster.wall())
	pq.writes.movedWrite = pq.commitLocked()
	pq.announce()
	return firstFailure
}

// keepOperation follows a scan under replica.Replica.BeginOperation. One operation covers all moves of the partition queue, until
// the end of the last is stored. pq.mu is held.
func (pq *partitionQueue) keepOperation(hasBegunMoves bool) {
	if hasBegunMoves && !pq.writes.inOperation {
		pq.writes.inOperation = true
		return
	}
	pq.partition.EndOperation()
}

// reviewOperation lets the partition go once no move is left half done, or the partition queue has ended. pq.mu is held.
func (pq *partitionQueue) reviewOperation() {
	if pq.writes.inOperation && (pq.err != nil || pq.state.Moving() == 0 && pq.writes.stored >= pq.writes.movedWrite) {
		pq.writes.inOperation = false
		pq.partition.EndOperation()
	}
}
