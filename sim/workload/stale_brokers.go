package workload

import (
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/spec"
)

// A broker that has been replaced keeps its old state for a while. Only its checks of ownership keep that state from
// clients, and clients seldom have a request there at that moment. So whenever such a broker's state contradicts what a
// client has just learned, a task inside it makes the calls of the handlers, and the specification judges the answers.

const (
	oracleAsked = "online:StaleBroker"

	// These count the requests that were made inside brokers with stale state.
	WorkStaleLeaders      = "requests to stale leaders"
	WorkStaleGroups       = "requests to stale group coordinators"
	WorkStaleTransactions = "requests to stale transaction coordinators"

	// askEvery spaces the repetitions of one question, since a broker can stay stale for hundreds of acknowledgements.
	askEvery = 200 * time.Millisecond
)

// question is one kind of request to one machine.
type question struct{ machine, request string }

// askedBroker is a broker whose state is being compared with what clients have learned before a time.
type askedBroker struct {
	RunningBroker
	j     *stateJudge
	asked spec.Time
}

// askIfStale asks a broker about each part of its state that is stale.
func (j *stateJudge) askIfStale(running RunningBroker) {
	if j.c.damaged { // only the end of the run shows which offsets a broker may lack
		return
	}
	b := askedBroker{running, j, j.afterAllAnswers()}
	for _, t := range j.partitions {
		if shown := b.PeekPartition(t.Topic, t.Index).Fetch; t.told.Fresh(b.asked, marksOf(shown)) != nil {
			b.askPartition(t, shown.HighWatermark)
		}
	}
	for _, t := range j.offsets {
		offsetOf := b.PeekOffsets(t.Group, topicName)
		if offsetOf != nil && t.told.Read(b.asked, b.asked, offsetOf(t.Index)) != nil {
			b.askGroupCoordinator(t)
		}
	}
	for _, t := range j.producers {
		if epoch, answers := b.PeekProducerEpoch(t.id); answers && t.told.Current(b.asked, epoch) != nil {
			b.askTransactionCoordinator(t)
		}
	}
}

func (b askedBroker) askPartition(t *toldPartition, end int64) {
	b.ask(WorkStaleLeaders, "ListOffsets", func(h broker.Handler) *spec.Violation {
		return t.told.Fresh(b.asked, marksOf(h.ListOffsets(t.Topic, t.Index)))
	})
	fetchAt := func(offset int64) func(broker.Handler) *spec.Violation {
		return func(h broker.Handler) *spec.Violation {
			marks, outOfRange := h.Fetch(t.Topic, t.Index, offset)
			if !outOfRange && b.leaseMayBeStale() {
				return nil
			}
			return t.told.Fresh(b.asked, marksOf(marks))
		}
	}
	b.ask(WorkStaleLeaders, "Fetch", fetchAt(end))
	b.ask(WorkStaleLeaders, "Fetch beyond its end", fetchAt(end+1))
}

func (b askedBroker) askGroupCoordinator(t *toldOffset) {
	b.ask(WorkStaleGroups, "OffsetFetch", func(h broker.Handler) *spec.Violation {
		offsetOf := h.OffsetFetch(t.Group, topicName)
		if offsetOf == nil {
			return nil
		}
		return t.told.Read(b.asked, b.j.afterAllAnswers(), offsetOf(t.Index))
	})
}

func (b askedBroker) askTransactionCoordinator(t *toldProducer) {
	for _, q := range []struct {
		request       string
		call          func(broker.Handler, string) (epoch int16, answered bool)
		reliesOnLease bool
	}{
		{"DescribeTransactions", broker.Handler.DescribeTransaction, true},
		{"ListTransactions", broker.Handler.ListTransactions, true},
		{"verification of a transaction", broker.Handler.VerifyTransaction, false},
	} {
		b.ask(WorkStaleTransactions, q.request, func(h broker.Handler) *spec.Violation {
			epoch, answered := q.call(h, t.id)
			if !answered || q.reliesOnLease && b.leaseMayBeStale() {
				return nil
			}
			return t.told.Current(b.asked, epoch)
		})
	}
}

// leaseMayBeStale reports whether a clock has prolonged a lease on an object WAL since the request. That is the
// specification's exception for the answers which only the lease guards.
func (b askedBroker) leaseMayBeStale() bool {
	return b.j.c.history.MayBeStale(b.asked-1, b.j.afterAllAnswers())
}

// ask starts one request inside the broker. Each has a task of its own, because the first that notices the fence ends
// the broker, and the others must get their turn to be first.
func (b askedBroker) ask(work, request string, judged func(broker.Handler) *spec.Violation) {
	j, c := b.j, b.j.c
	q := question{b.Machine, request}
	if last, repeated := j.askedAt[q]; repeated && c.w.Now() < last.Add(askEvery) {
		return
	}
	if j.askedAt == nil {
		j.askedAt = map[question]host.Time{}
	}
	j.askedAt[q] = c.w.Now()
	b.Ask(func(h broker.Handler) {
		c.exercised.Add(work, 1)
		if v := judged(h); v != nil && !c.damaged {
			c.fail(oracleAsked, "%s has been replaced, and answered a %s from its old state: %w", b.Machine, request, v)
		}
	})
}
