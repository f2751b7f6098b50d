package queueing

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/probe"
)

// admission keep the messages for queues that refuse them when full, until the leader has admitted them. The verdict comes
// before the append, so that no stored message is ever refused (rule 104).
type admission struct {
	cluster *Client
	routes  *Routes

	mu      host.Mutex
	waiting map[forward.Partition][]pendingMessage // a task runs for each key
}

// pendingMessage is a publication of one record.
type pendingMessage struct {
	*forward.Publication
	until host.Time
	// parked means that its own queue keeps it after a refusal, which therefore neither drops nor dead-letters it.
	parked bool
}

func (g *admission) init(r *Routes) {
	g.cluster = r.cluster
	g.routes = r
	g.waiting = map[forward.Partition][]pendingMessage{}
	g.mu.Init(g.cluster.Host)
}

// PublishAdmitted is forward.Forwarder.Publish for one record, which fails with ErrFull if its queue refuses it.
func (r *Routes) PublishAdmitted(p *forward.Publication) { r.admission.publish(p) }

// publish is forward.Forwarder.Publish for one record.
func (g *admission) publish(p *forward.Publication) { g.enter(pendingMessage{Publication: p}) }

func (g *admission) enter(p pendingMessage) {
	t := g.cluster.Topics.ByID(p.To.Topic)
	if t == nil || !queueOf(t).Discipline.Rejects() {
		g.cluster.Forwarder.Publish(p.Publication)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	pending, running := g.waiting[p.To]
	p.until = g.cluster.Now().Add(forward.Timeout)
	g.waiting[p.To] = append(pending, p)
	if !running {
		g.cluster.Go("broker.queue.gate", func(sc *host.Scope) { g.run(sc, t, p.To) })
	}
}

// next forgets the first decided messages, and returns those that follow. Without any, the task must end.
func (g *admission) next(to forward.Partition, decided int) []pendingMessage {
	g.mu.Lock()
	defer g.mu.Unlock()
	pending := g.waiting[to]
	clear(pending[:decided])
	pending = pending[decided:]
	g.waiting[to] = pending
	if len(pending) == 0 {
		delete(g.waiting, to)
	}
	return pending[:min(len(pending), BatchMax)]
}

func (g *admission) run(sc *host.Scope, t *replica.Topic, to forward.Partition) {
	delays := backoff.Exponential{Min: time.Millisecond, Max: 20 * time.Millisecond}
	for pending := g.next(to, 0); len(pending) > 0; {
		decided := g.decide(sc, t, pending)
		if decided > 0 {
			delays.Reset()
		} else { // earlier messages have yet to be stored
			_ = delays.Wait(sc, g.cluster.Host)
		}
		pending = g.next(to, decided)
	}
}

// decide returns how many of the first messages it has published or failed.
func (g *admission) decide(sc *host.Scope, t *replica.Topic, pending []pendingMessage) int {
	if sc.Err() != nil || g.cluster.Now() >= pending[0].until {
		pending[0].Done(0, -1, replica.Explain(forward.ErrUnavailable, "waiting for the queue's leader to admit the message"))
		return 1
	}
	var op rpcAdmit
	for _, m := range pending {
		op.Weights = append(op.Weights, int64(len(m.Records[0].Value)))
	}
	got, err := callLeader(sc, g.cluster, rpcTarget{Topic: t.ID}, op, pending[0].To.Index)
	switch {
	case errors.Is(err, ErrNotFound):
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
			g.cluster.Forwarder.Publish(pending[i].Publication)
		} else if pending[i].parked {
			pending[i].Done(0, -1, ErrFull)
		} else {
			g.refuse(t, pending[i].Publication)
		}
	}
	return len(got.Admitted)
}

// refuse needs no Routes.Sync for a dead letter, because the message has just been routed.
func (g *admission) refuse(t *replica.Topic, p *forward.Publication) {
	r := &p.Records[0]
	g.cluster.Counters.Overflowed.Add(1)
	if q := queueOf(t); q.Discipline.Overflow != RejectPublishDLX || !q.DeadRoute.Enabled {
		p.Done(0, -1, ErrFull)
		return
	}
	dead := &batch.Record{Key: r.Key, Value: r.Value, Headers: slices.Clone(usersHeaders(r))}
	route := g.routes.queues.PlanOverflow(t, r, dead)
	g.routes.SendDeadLetter(route, dead, nil, func(err error) {
		if err == nil || errors.Is(err, errUnroutable) {
			err = ErrFull
		}
		p.Done(0, -1, err)
	})
}
