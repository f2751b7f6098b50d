package queueing

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
)

// Lifetimes tells the leaders of queues about their clients, and deletes queues.
type Lifetimes struct{ s *Service }

// Lifetimes returns the part of s that tracks the use of queues and deletes them.
func (s *Service) Lifetimes() Lifetimes { return Lifetimes{s} }

// NewSession returns an Owner on this broker. Its Session is unique in the cluster.
func (l Lifetimes) NewSession() queuedef.Owner { return l.s.cluster.NewSession() }

// Use tells the leader of a queue what a client does with it, and returns how many consumers the queue has afterwards.
// If the use ends the queue's Lifetime, as the last consumer of an auto-delete queue does by leaving, the queue is
// deleted before Use returns.
func (l Lifetimes) Use(sc *host.Scope, q queuedef.Queue, use queuedef.Use) (consumers int, _ error) {
	_, r, err := l.s.cluster.Address(sc, q)
	if err != nil {
		return 0, err
	}
	got, err := cluster.Call(sc, l.s.cluster, r, queuerpc.Use{Use: use}, 0)
	if err != nil {
		return 0, err
	}
	return got.Consumers, nil
}

// awaitDeadLetters asks the leader of a queue to pass all its dead letters to its dead-letter exchange, and waits up to
// patience for that. After an error some may be left, so the caller must not delete the queue.
func (l Lifetimes) awaitDeadLetters(sc *host.Scope, t *replica.Topic, patience time.Duration) error {
	if !queuedef.QueueOf(t).DeadRoute.Enabled {
		return nil
	}
	wait, cancel := sc.Child(l.s.cluster.Now().Add(patience))
	defer cancel()
	_, err := cluster.Call(wait, l.s.cluster, queuerpc.Target{Topic: t.ID}, queuerpc.MoveDeadLetters{}, 0)
	if err == nil || errors.Is(err, queuedef.ErrNotFound) {
		return nil
	}
	return replica.Explain(forward.ErrUnavailable,
		"the queue stays until its dead letters have moved; retry, or drop them with weir topic delete: "+err.Error())
}

// drop deletes a queue whose lifetime has ended.
func (l Lifetimes) drop(sc *host.Scope, t *replica.Topic) error {
	if err := l.awaitDeadLetters(sc, t, queuerpc.LeaderTimeout); err != nil {
		return err
	}
	return l.deleteTopic(sc, t)
}

// deleteTopic deletes the topic of a declared queue, and the exchanges that existed only for it.
func (l Lifetimes) deleteTopic(sc *host.Scope, t *replica.Topic) error {
	s := l.s
	sc, cancel := sc.Child(s.cluster.Now().Add(cluster.AdminTimeout))
	defer cancel()
	mark, err := s.cluster.Admin.MarkDeleting(sc, t.Name, t.ID)
	if err == nil {
		err = s.cluster.Admin.AwaitDeleted(sc, t.ID, mark)
	}
	if err == nil {
		s.routes.ForgetQueue(sc, t)
	}
	return cluster.Translate(err)
}
