package queueing

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/probe"
)

// ErrFull means that a queue has refused a message for its length limit.
var ErrFull = errors.New("the queue has reached its length limit")

// gates keep the messages for queues that refuse them when full, until the leader has admitted them. The verdict comes
// before the append, so that no stored message is ever refused (rule 104).
type gates struct {
	s *Service

	mu      host.Mutex
	waiting map[forward.Partition][]gated // a task runs for each key
}

// gated is a publication of one record.
type gated struct {
	*forward.Publication
	until host.Time
	// parked means that its own queue keeps it after a refusal, which therefore neither drops nor dead-letters it.
	parked bool
}

func (g *gates) init(s *Service) {
	g.s, g.waiting = s, map[forward.Partition][]gated{}
	g.mu.Init(s.h)
}

// publish is forward.Forwarder.Publish for one record.
func (g *gates) publish(p *forward.Publication) { g.enter(gated{Publication: p}) }

func (g *gates) enter(p gated) {
	s := g.s
	t := s.deps.Topics.ByID(p.To.Topic)
	if t == nil || !queueOf(t).Discipline.Rejects() {
		s.deps.Forwarder.Publish(p.Publication)
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	line, running := g.waiting[p.To]
	p.until = s.h.Now().Add(forward.Timeout)
	g.waiting[p.To] = append(line, p)
	if !running {
		s.h.Go(s.deps.Supervisor.Root, "broker.queue.gate", func(sc *host.Scope) { g.run(sc, t, p.To) })
	}
}

// next forgets the first decided messages, and returns those that follow. Without any, the task must end.
func (g *gates) next(to forward.Partition, decided int) []gated {
	g.mu.Lock()
	defer g.mu.Unlock()
	line := g.waiting[to]
	clear(line[:decided])
	line = line[decided:]
	g.waiting[to] = line
	if len(line) == 0 {
		delete(g.waiting, to)
	}
	return line[:min(len(line), BatchMax)]
}

func (g *gates) run(sc *host.Scope, t *replica.Topic, to forward.Partition) {
	delays := backoff.Exponential{Min: time.Millisecond, Max: 20 * time.Millisecond}
	for line := g.next(to, 0); len(line) > 0; {
		decided := g.decide(sc, t, line)
		if decided > 0 {
			delays.Reset()
		} else { // earlier messages have yet to be stored
			_ = delays.Wait(sc, g.s.h)
		}
		line = g.next(to, decided)
	}
}

// decide returns how many of the first messages it has published or failed.
func (g *gates) decide(sc *host.Scope, t *replica.Topic, line []gated) int {
	if sc.Err() != nil || g.s.h.Now() >= line[0].until {
		line[0].Done(0, -1, replica.Explain(forward.ErrUnavailable, "waiting for the queue's leader to admit the message"))
		return 1
	}
	r := request{op: opAdmit, topic: t.ID}
	for _, m := range line {
		r.weights = append(r.weights, int64(len(m.Records[0].Value)))
	}
	got, err := g.s.call(sc, r, line[0].To.Index)
	switch {
	case errors.Is(err, ErrNotFound):
		for _, m := range line {
			m.Done(0, -1, replica.ErrUnknownPartition)
		}
		return len(line)
	case err != nil || len(got.admitted) > len(line):
		probe.Hit(probe.QueueAdmitRetried)
		return 0
	}
	for i, admitted := range got.admitted {
		if admitted {
			g.s.deps.Forwarder.Publish(line[i].Publication)
		} else if line[i].parked {
			line[i].Done(0, -1, ErrFull)
		} else {
			g.refuse(t, line[i].Publication)
		}
	}
	return len(got.admitted)
}

// refuse needs no Routes.Sync for a dead letter, because the message has just been routed.
func (g *gates) refuse(t *replica.Topic, p *forward.Publication) {
	s, r := g.s, &p.Records[0]
	s.Counters.Overflowed.Add(1)
	if q := queueOf(t); q.Discipline.Overflow != RejectPublishDLX || !q.DeadRoute.Enabled {
		p.Done(0, -1, ErrFull)
		return
	}
	dead := &batch.Record{Key: r.Key, Value: r.Value, Headers: slices.Clone(usersHeaders(r))}
	route := planDeadRoute(s.leader.policyOf(t, ""), r, dead, queue.Overflowed, s.wall())
	s.routes.sendDeadLetter(route, dead, nil, func(err error) {
		if err == nil || errors.Is(err, errUnroutable) {
			err = ErrFull
		}
		p.Done(0, -1, err)
	})
}

// admit serves opAdmit.
func (c *leaderCall) admit(sc *host.Scope) ([]bool, error) {
	if !c.deps.Storage.CanServeReads() {
		return nil, replica.ErrNotLeader
	}
	s := c.tidySearch(c.policy())
	s.admit = c.weights
	err := c.unitOf(c.first).scan(sc, s)
	return s.admitted, err
}
