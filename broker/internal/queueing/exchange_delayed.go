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
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
)

// A delayed-message exchange keeps one copy of a message in the delay topic. As in RabbitMQ's plugin, the bindings that
// the exchange of that name has when the message is due decide where it goes.

func (g *fanOut) postpone(exchange string) {
	delayMs := g.waiting.delayMs
	record := delayedCopy(g.recordFor(plainQueue), exchange, delayMs, g.cluster.wall())
	level, _ := nextHop(delayMs)
	to := forward.Partition{Topic: g.waiting.delays, Index: level}
	done := g.copiedTo(exchangeTarget(exchange))
	g.cluster.Forwarder.Publish(&forward.Publication{
		Site: callsite.AppendPostponed, To: to, Records: []batch.Record{record}, Done: done,
	})
}

// delayedCopy returns a record for the delay topic. Its x-delay is negated, so that no exchange delays it again.
func delayedCopy(r batch.Record, exchange string, delayMs, now int64) batch.Record {
	typed := amqpwire.Table(propertiesOf(r.Headers)[amqpwire.Headers]).Without(headerXDelay)
	typed = slices.Clip(typed).With(headerXDelay, amqpwire.Number(amqpwire.KindInt, -delayMs))
	_, leftMs := nextHop(delayMs)
	r.Headers = append(withTypedHeaders(withoutHeader(r.Headers, headerXDelay), typed),
		newNumberHeader(headerDue, now+atLeastMs(time.Duration(delayMs)*time.Millisecond)),
		newNumberHeader(headerLeft, leftMs), batch.Header{Key: headerDelayedBy, Value: []byte(exchange)})
	return r
}

// SendDue follows a Sync, whose outcome is synced. delays is the topic that has the record.
func (r *Routes) SendDue(delays metadata.UUID, exchange string, record *batch.Record, synced error, done func(error)) {
	w := traversal{r: r, m: envelopeOf(record.Key, record.Headers)}
	err := w.run("", exchange)
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	// A queue that was bound meanwhile may never take the message, which would hold up all other delayed ones.
	queues := slices.DeleteFunc(distinct(w.now), func(t *replica.Topic) bool {
		refusal := checkForLater(t, record)
		if refusal != nil {
			r.cluster.NoteStall(t.Name, "has missed a delayed message: "+refusal.Error())
		}
		return refusal != nil
	})
	err = cmp.Or(synced, err, r.cluster.awaitPriorities(queues, record.Headers))
	if err != nil || len(queues) == 0 {
		done(cmp.Or(err, errUnroutable))
		return
	}
	recordFor := func(q *topicconfig.Queue) batch.Record {
		return r.cluster.recordOf(q, &Message{Key: record.Key, Body: record.Value, Headers: record.Headers})
	}
	g := &fanOut{
		cluster: r.cluster, admission: &r.admission, waiting: Targets{now: idsOf(queues), delays: delays}, atOnce: deadCopiesAtOnce, recordFor: recordFor,
		done: done, retriesApart: true, site: callsite.AppendDueRouted,
	}
	g.sendRound()
}

// sendOrRetryApart returns a copy that its queue does not take to the delay topic, addressed to that queue. To route
// the message again would give the other queues another copy with each attempt.
func (g *fanOut) sendOrRetryApart(to forward.Partition, record batch.Record) {
	retry := func() {
		probe.Hit(probe.QueueDueRetried)
		addressed := record
		addressed.Headers = append(slices.Clip(record.Headers), newTargetHeader(to))
		first := forward.Partition{Topic: g.waiting.delays}
		g.cluster.Forwarder.Publish(&forward.Publication{
			Site: callsite.AppendDueRetry, To: first, Records: []batch.Record{addressed}, Done: g.copied,
		})
	}
	t := g.cluster.Topics.ByID(to.Topic)
	if t != nil && t.Partitions[to.Index].Offline != "" || host.Buggify(g.cluster.Host, "broker.queue.spill") {
		retry()
		return
	}
	done := func(i int, offset int64, err error) {
		if err == nil || errors.Is(err, ErrFull) || errors.Is(err, replica.ErrUnknownPartition) {
			g.copied(i, offset, err)
		} else {
			retry()
		}
	}
	g.admission.publish(&forward.Publication{Site: g.site, To: to, Records: []batch.Record{record}, Done: done})
}
