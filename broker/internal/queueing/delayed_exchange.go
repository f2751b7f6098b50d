package queueing

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/amqpwire"
)

// A delayed-message exchange keeps one copy of a message in the delay topic. As in RabbitMQ's plugin, the bindings that
// the exchange of that name has when the message is due decide where it goes.

func (g *gathering) postpone(exchange string) {
	delayMs := g.waiting.delayMs
	record := delayedCopy(g.recordFor(plainQueue), exchange, delayMs, g.s.wall())
	to := forward.Partition{Topic: g.waiting.delays, Index: delayLevel(delayMs)}
	g.s.deps.Forwarder.Publish(&forward.Publication{To: to, Records: []batch.Record{record}, Done: g.copied})
}

// delayedCopy returns a record for the delay topic. Its x-delay is negated, so that no exchange delays it again.
func delayedCopy(r batch.Record, exchange string, delayMs, now int64) batch.Record {
	typed := amqpwire.Table(propertiesOf(r.Headers)[amqpwire.Headers]).Without(headerXDelay)
	typed = slices.Clip(typed).With(headerXDelay, amqpwire.Number(amqpwire.KindInt, -delayMs))
	r.Headers = append(withTypedHeaders(withoutHeader(r.Headers, headerXDelay), typed),
		newNumberHeader(headerDue, now+atLeastMs(time.Duration(delayMs)*time.Millisecond)),
		batch.Header{Key: headerDelayedBy, Value: []byte(exchange)})
	return r
}

// sendDue follows a Sync, whose outcome is synced.
func (r *Routes) sendDue(exchange string, record *batch.Record, synced error, done func(error)) {
	w := traversal{r: r, m: envelopeOf(record.Key, record.Headers)}
	err := w.run("", exchange)
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	// A queue that was bound meanwhile may never take the message, which would hold up all other delayed ones.
	queues := slices.DeleteFunc(distinct(w.now), func(t *replica.Topic) bool {
		refusal := checkForLater(t, record)
		if refusal != nil {
			r.s.NoteStall(t.Name, "has missed a delayed message: "+refusal.Error())
		}
		return refusal != nil
	})
	err = cmp.Or(synced, err, checkTargets(queues, record), r.awaitPriorities(queues, record.Headers))
	if err != nil || len(queues) == 0 {
		done(cmp.Or(err, errUnroutable))
		return
	}
	recordFor := func(q *topicconfig.Queue) batch.Record {
		return r.s.recordOf(q, &Message{Key: record.Key, Body: record.Value, Headers: record.Headers})
	}
	g := &gathering{
		s: r.s, waiting: Targets{now: idsOf(queues)}, atOnce: deadCopiesAtOnce, recordFor: recordFor, done: done,
	}
	g.scatter()
}
