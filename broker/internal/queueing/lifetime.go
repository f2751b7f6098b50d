package queueing

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/fanout"
)

// Lifetimes tells the leaders of queues about their clients, and deletes queues.
type Lifetimes struct{ s *Service }

// Lifetimes returns those of the cluster's queues.
func (s *Service) Lifetimes() Lifetimes { return Lifetimes{s} }

// NewSession returns an Owner on this broker. Its Session is unique in the cluster.
func (l Lifetimes) NewSession() Owner { return l.s.cluster.NewSession() }

// Use returns how many consumers the queue has afterwards. If that ends its Lifetime, it is deleted first.
func (l Lifetimes) Use(sc *host.Scope, q Queue, use Use) (consumers int, _ error) {
	t, r, err := l.s.cluster.address(sc, q)
	if err != nil {
		return 0, err
	}
	if use.Action == Observe && !l.s.cluster.Has(Observers) { // the leader may not know that action
		if queueOf(t).Lifetime.Expires > 0 {
			return UnknownConsumers, nil
		}
		use.Action = Touch
	}
	got, err := callLeader(sc, l.s.cluster, r, rpcUse{Use: use}, 0)
	if err != nil {
		return 0, err
	}
	return got.Consumers, nil
}

// Disown deletes the queues of an owner.
func (l Lifetimes) Disown(sc *host.Scope, owner Owner) error {
	s := l.s
	if err := s.routes.Sync(sc); err != nil {
		return err
	}
	refresh, cancel := sc.Child(s.cluster.Now().Add(adminTimeout))
	defer cancel()
	s.cluster.Topics.Refresh(refresh) // a queue whose creation has timed out may still be opening
	if refresh.Err() != nil {
		return replica.Explain(forward.ErrUnavailable, "waiting for this broker to open its partitions")
	}
	owned := s.routes.QueuesOf(owner)
	return fanout.Each(sc, s.cluster.Host, len(owned), callsAtOnce, func(sc *host.Scope, i int) error {
		if err := l.drop(sc, owned[i]); !errors.Is(err, ErrNotFound) {
			return err
		}
		return nil
	})
}

// HasQueues reports whether this broker knows a queue of an owner. It does not block.
func (l Lifetimes) HasQueues(owner Owner) bool {
	return len(l.s.routes.QueuesOf(owner)) > 0
}

// awaitDeadLetters has a queue's leader move them, again and again. After an error the queue must stay.
func (l Lifetimes) awaitDeadLetters(sc *host.Scope, t *replica.Topic, patience time.Duration) error {
	if !queueOf(t).DeadRoute.Enabled {
		return nil
	}
	wait, cancel := sc.Child(l.s.cluster.Now().Add(patience))
	defer cancel()
	_, err := callLeader(wait, l.s.cluster, rpcTarget{Topic: t.ID}, rpcMoveDeadLetters{}, 0)
	if err == nil || errors.Is(err, ErrNotFound) {
		return nil
	}
	return replica.Explain(forward.ErrUnavailable,
		"the queue stays until its dead letters have moved; retry, or drop them with weir topic delete: "+err.Error())
}

// drop deletes a queue whose lifetime has ended.
func (l Lifetimes) drop(sc *host.Scope, t *replica.Topic) error {
	if err := l.awaitDeadLetters(sc, t, leaderTimeout); err != nil {
		return err
	}
	return l.deleteTopic(sc, t)
}

// deleteTopic deletes the topic of a declared queue, and the exchanges that existed only for it.
func (l Lifetimes) deleteTopic(sc *host.Scope, t *replica.Topic) error {
	s := l.s
	sc, cancel := sc.Child(s.cluster.Now().Add(adminTimeout))
	defer cancel()
	mark, err := s.cluster.Admin.MarkDeleting(sc, t.Name, t.ID)
	if err == nil {
		err = s.cluster.Admin.AwaitDeleted(sc, t.ID, mark)
	}
	if err == nil {
		s.routes.ForgetQueue(sc, t)
	}
	return translate(err)
}
