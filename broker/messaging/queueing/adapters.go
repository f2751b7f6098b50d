package queueing

import (
	"cmp"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// forExchanges is the part of a Service that package exchange calls.
type forExchanges struct{ s *Service }

func (x forExchanges) List(sc *host.Scope, prefix string) []queuedef.Info {
	return x.s.List(sc, prefix)
}

func (x forExchanges) SendCopy(sc *host.Scope, t *replica.Topic, q *topicconfig.Queue, m queuedef.Message) error {
	plan := x.s.planSend(t, q, []queuedef.Message{m})
	x.s.carryOut(sc, plan)
	return plan.results[0].Err
}

func (x forExchanges) PlanQueue(sc *host.Scope, name string, set queuedef.Settings) (*admin.TopicSpec, error) {
	spec, err := topicSpecOf(sc, x.s, name, set)
	return spec, cmp.Or(checkNewQueue(x.s, name, &set), err)
}

func (x forExchanges) PlanOverflow(t *replica.Topic, r, dead *batch.Record) *queuedef.DeadLetterRoute {
	return x.s.leader.PlanOverflow(t, r, dead)
}

// forLeader is the part of a Service that package leader calls.
type forLeader struct{ s *Service }

func (x forLeader) Settle(sc *host.Scope, q queuedef.Queue, acks []queuedef.Ack) ([]error, error) {
	return x.s.Settle(sc, q, acks)
}

func (x forLeader) Stats(sc *host.Scope, q queuedef.Queue) (queuedef.Stats, error) {
	return x.s.Stats(sc, q)
}

func (x forLeader) Drop(sc *host.Scope, t *replica.Topic) error { return x.s.Lifetimes().drop(sc, t) }
