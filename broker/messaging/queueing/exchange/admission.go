package exchange

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// admission keeps the messages for queues that refuse them when full, until the queue's leader has admitted them. The
// verdict comes before the append, so no stored message is ever refused (rule 104). Every routed or moved message
// enters it, and those for other queues pass straight through. One task for each partition asks about the waiting
// messages in order, so none overtakes another.
type admission struct {
	cluster *cluster.Client
	routes  *Routes

	mu      host.Mutex
	waiting map[forward.Partition][]pendingMessage // a task runs for each key
	tasks   atomic.Int64                           // the length of waiting, so that other messages pass without the mutex
}

// pendingMessage is the publication of one record that waits for admission.
type pendingMessage struct {
	*forward.Publication
	until host.Time
	// parked means that the message is a dead letter which its source queue keeps and retries. So a refusal neither drops
	// it nor makes it a dead letter again.
	parked bool
}

func (a *admission) init(r *Routes) {
	a.cluster = r.cluster
	a.routes = r
	a.waiting = map[forward.Partition][]pendingMessage{}
	a.mu.Init(a.cluster.Host)
}

// PublishAdmitted is forward.Forwarder.Publish for one record, which fails with ErrFull if its queue refuses it.
func (r *Routes) PublishAdmitted(p *forward.Publication) { r.admission.publish(p) }

// publish is forward.Forwarder.Publish for one record.
func (a *admission) publish(p *forward.Publication) {
	a.enter(a.cluster.Topics.ByID(p.To.Topic), pendingMessage{Publication: p})
}

// enter takes a message for the topic t, which is nil if this broker does not know it.
func (a *admission) enter(t *replica.Topic, p pendingMessage) {
	if t == nil || !queuedef.QueueOf(t).Discipline.Rejects() && !a.hasWaiting(p.To) {
		a.cluster.Forwarder.Publish(p.Publication)
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	pending, running := a.waiting[p.To]
	p.Linger = 0 // the leader may admit the next messages only once this one is stored
	p.until = a.cluster.Now().Add(forward.Timeout)
	a.waiting[p.To] = append(pending, p)
	if !running {
		a.tasks.Add(1)
		a.cluster.Go("broker.queue.gate", func(sc *host.Scope) { a.run(sc, t, p.To) })
	}
}

// hasWaiting reports whether messages wait for a partition. Later ones must follow them, even if the policy that
// limited the queue is gone.
func (a *admission) hasWaiting(to forward.Partition) bool {
	if a.tasks.Load() == 0 {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.waiting[to]) > 0
}

// next removes the first decided entries from the messages that wait for a partition, and returns the next batch. If
// the batch is empty, the partition's task must end.
func (a *admission) next(to forward.Partition, decided int) []pendingMessage {
	a.mu.Lock()
	defer a.mu.Unlock()
	pending := a.waiting[to]
	clear(pending[:decided])
	pending = pending[decided:]
	a.waiting[to] = pending
	if len(pending) == 0 {
		delete(a.waiting, to)
		a.tasks.Add(-1)
	}
	return pending[:min(len(pending), queuedef.BatchMax)]
}

func (a *admission) run(sc *host.Scope, t *replica.Topic, to forward.Partition) {
	delays := backoff.Exponential{Min: time.Millisecond, Max: 20 * time.Millisecond}
	for pending := a.next(to, 0); len(pending) > 0; {
		t = cmp.Or(a.cluster.Topics.ByID(t.ID), t) // its policies may have changed
		decided := a.decide(sc, t, pending)
		if decided > 0 {
			delays.Reset()
		} else { // earlier messages have yet to be stored
			_ = delays.Wait(sc, a.cluster.Host)
		}
		pending = a.next(to, decided)
	}
}

// decide asks the queue's leader about the pending messages, publishes those that it admits, and fails those that it
// refuses. It returns how many messages, from the start of the list, are decided.
func (a *admission) decide(sc *host.Scope, t *replica.Topic, pending []pendingMessage) int {
	if sc.Err() != nil || a.cluster.Now() >= pending[0].until {
		pending[0].Done(0, -1, replica.Explain(forward.ErrUnavailable, "waiting for the queue's leader to admit the message"))
		return 1
	}
	var op queuerpc.Admit
	for _, m := range pending {
		op.Weights = append(op.Weights, int64(len(m.Records[0].Value)))
	}
	got, err := cluster.Call(sc, a.cluster, queuerpc.Target{Topic: t.ID}, op, pending[0].To.Index)
	switch {
	case errors.Is(err, queuedef.ErrNotFound):
		for _, m := range pending {
			m.Done(0, -1, replica.ErrUnknownPartition)
		}
		return len(pending)
	case err != nil || len(got.Admitted) > len(pending):
		probe.Hit(probe.QueueAdmitRetried)
		return 0
	}
	for i, admitted := range got.Admitted {
		if admitted {
			a.cluster.Forwarder.Publish(pending[i].Publication)
		} else if pending[i].parked {
			pending[i].Done(0, -1, queuedef.ErrFull)
		} else {
			a.refuse(t, pending[i].Publication)
		}
	}
	return len(got.Admitted)
}

// refuse fails a message that a full queue has refused, after making it a dead letter if the queue asks for that. It
// needs no Routes.Sync, because the message has just been routed.
func (a *admission) refuse(t *replica.Topic, p *forward.Publication) {
	r := &p.Records[0]
	a.cluster.Counters.Overflowed.Add(1)
	if q := queuedef.QueueOf(t); q.Discipline.Overflow != queuedef.RejectPublishDLX || !q.DeadRoute.Enabled {
		p.Done(0, -1, queuedef.ErrFull)
		return
	}
	dead := &batch.Record{Key: r.Key, Value: r.Value, Headers: slices.Clone(queuedef.UsersHeaders(r))}
	route := a.routes.queues.PlanOverflow(t, r, dead)
	a.routes.SendDeadLetter(route, dead, nil, func(err error) {
		if err == nil || errors.Is(err, queuedef.ErrUnroutable) || errors.Is(err, errRouteDenied) {
			err = queuedef.ErrFull
		}
		p.Done(0, -1, err)
	})
}
