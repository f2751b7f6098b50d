package queueing

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/internal/tenant"
)

// planDeadRoute adds the death of r to its copy, and addresses that.
func planDeadRoute(p *policy, r, copied *batch.Record, reason queue.Reason, now int64) *deadLetterRoute {
	settings := p.settings.DeadRoute
	names := p.names + tenant.Namespace(settings.HostPrefix)
	name := names.Strip(p.name)
	death := Death{Queue: name, Reason: "delivery_limit", Time: now, Key: name}
	switch reason {
	case queue.Refused:
		death.Reason = reasonRejected
	case queue.Expired:
		death.Reason = "expired"
	case queue.Overflowed:
		death.Reason = "maxlen"
	}
	if ttl := numberHeader(r, headerTTL, -1); ttl >= 0 {
		death.TTL = &ttl
	}
	if exchange, routed := RoutedBy(r.Key, r.Headers); routed {
		death.Exchange, death.Key = exchange, string(r.Key)
	}
	m := envelopeOf(r.Key, r.Headers)
	cc := m.copyKeys(HeaderCC)
	death.CC = cc[:min(len(cc), deathKeysMax)]
	route := &deadLetterRoute{names: names, exchange: settings.Exchange, key: death.Key}
	route.deaths = withDeath(Deaths(header(r, HeaderDeaths)), death)
	if settings.ReplaceKey {
		route.key = settings.Key
	}
	if settings.ReplaceKey && len(m.keys) > 1 {
		copied.Headers = withTypedHeaders(copied.Headers, m.typed.Without(HeaderCC).Without(HeaderBCC))
	}
	history, _ := json.Marshal(route.deaths) // it has only strings and numbers
	copied.Key = []byte(route.key)
	replaced := func(h batch.Header) bool { return h.Key == HeaderExchange || h.Key == HeaderDeaths }
	copied.Headers = append(slices.DeleteFunc(copied.Headers, replaced),
		batch.Header{Key: HeaderExchange, Value: []byte(settings.Exchange)}, batch.Header{Key: HeaderDeaths, Value: history},
		batch.Header{Key: headerSource, Value: []byte(p.names.Strip(p.name))})
	return route
}

// PlanOverflow makes dead the dead letter of a record that a full queue has refused, and returns where it goes. It
// needs only the queue's settings, so this broker need not lead the queue.
func (l *leader) PlanOverflow(t *replica.Topic, r, dead *batch.Record) *deadLetterRoute {
	return planDeadRoute(l.policyOf(t, ""), r, dead, queue.Overflowed, l.cluster.wall())
}

// endParkedMove finishes a parked dead letter, or leaves it for the next round.
func endParkedMove(pq *partitionQueue, m *move, err error) {
	reached := m.route.reachedTargets.List()
	if err == nil {
		pq.cluster.Counters.DeadLettered.Add(1)
	} else {
		refused := errors.Is(err, ErrFull) || errors.Is(err, errUnroutable)
		pq.do(func() { pq.state.NoteAttempt(m.offset, reached, refused) })
		pq.noteStall(fmt.Sprintf("keeps dead letters for the exchange %q with the key %q: %s",
			m.route.exchange, m.route.key, adviceFor(err)))
	}
	pq.endMove(m.offset, err == nil)
	pq.partition.VisitQueueBy(pq.cluster.wall() + promptVisitMs)
}

func adviceFor(err error) string {
	switch {
	case errors.Is(err, ErrFull):
		return "a queue that they go to is full; consume from it, or unbind it"
	case errors.Is(err, errUnroutable):
		return "no queue takes them; declare the exchange, and bind a queue that closes no cycle"
	}
	return err.Error()
}

// moveToGroupTopic continues beginMove for a dead letter of a consumer group.
func (pq *partitionQueue) moveToGroupTopic(sc *host.Scope, m move) {
	t, err := pq.findGroupTopic(sc, m.groupTopic)
	failing.QueueUpkeep.For(m.groupTopic).Report(pq.cluster.Host.Log(), err)
	if err == nil {
		m.to, m.groupTopic = forward.Partition{Topic: t.ID, Index: forward.PartitionOf(m.copy.Key, len(t.Partitions))}, ""
		pq.beginMove(m, nil)
	} else if pq.endMove(m.offset, false) && !pq.cluster.Supervisor.Draining() {
		pq.cluster.Host.Log().Warn("failed to create a dead-letter topic; its messages stay with their group, and are tried again",
			"topic", m.groupTopic, "error", err)
	}
}

func (pq *partitionQueue) findGroupTopic(sc *host.Scope, name string) (t *replica.Topic, err error) {
	if t = pq.cluster.Topics.Live(name); t == nil {
		sc, cancel := sc.Child(pq.cluster.Now().Add(adminTimeout))
		defer cancel()
		if err := pq.leader.creating.Acquire(sc, 1); err != nil {
			return nil, err
		}
		defer pq.leader.creating.Release(1)
		limit := max(TopicBodyMax+headroom, pq.partition.Config().MaxBatchBytes) + headroom
		if t, err = pq.cluster.createTopic(sc, name, 1, limit); err != nil {
			return nil, err
		}
	}
	if t.Config().Compact {
		return nil, invalid("the topic %s is compacted, so it cannot keep dead letters", t.Name)
	}
	return t, nil
}

// moveDeadLetters returns nil once a queue has no rejected or expired message left to pass on (rule 88). Parked
// ones get a last attempt. As in RabbitMQ, those that are refused then do not keep the queue from being deleted.
func (l *leader) moveDeadLetters(sc *host.Scope, t *replica.Topic, p *replica.Partition) error {
	if start, end, err := p.Bounds(); err != nil || start == end {
		return err
	}
	pq := l.partitionQueue(p, "", true)
	s := l.tidySearch(l.policyOf(t, ""))
	pq.do(func() { pq.state.RetryParked() })
	for more := true; more; {
		if l.cluster.Now() >= s.until {
			return errDeadLettersLeft
		}
		s.moves = 0
		if err := pq.scan(sc, s); err != nil {
			return err
		}
		more = pq.awaitMoves(sc, s.until) || s.moves > 0
	}
	return pq.locked(func() error {
		at, found := pq.state.NextExhausted(s.MaxCount)
		_, rejected := pq.state.NextExhausted(queue.Rejected)
		_, _, waiting := pq.state.Count() // as an expired message is, between the attempts to move it
		if rejected || found && at <= l.cluster.wall() || waiting > 0 || pq.state.Moving() > 0 || pq.moveFailed && pq.state.HasHidden() {
			return errDeadLettersLeft
		}
		if pq.state.ParkedMayMove() {
			return errDeadLettersLeft
		}
		if parked := pq.state.Parked(); parked > 0 {
			l.cluster.Host.Log().Warn("deleting this queue drops the dead letters that still wait", "queue", s.name, "messages", parked)
		}
		return pq.err
	})
}

var errDeadLettersLeft = replica.Explain(forward.ErrUnavailable, "the queue's dead letters have not moved yet")
