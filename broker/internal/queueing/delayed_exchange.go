package queueing

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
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

func (g *gathering) postpone(exchange string) {
	delayMs := g.waiting.delayMs
	record := delayedCopy(g.recordFor(plainQueue), exchange, delayMs, g.s.wall())
	level, _ := nextHop(delayMs)
	to := forward.Partition{Topic: g.waiting.delays, Index: level}
	done := g.copiedTo(exchangeTarget(exchange))
	g.s.deps.Forwarder.Publish(&forward.Publication{
		Site: callsite.AppendPostponed, To: to, Records: []batch.Record{record}, Done: done,
	})
}

// nextHop returns the partition for the next part of a delay, and the rest. A message's path depends on its x-delay
// alone, and not on how late it is, so messages with the same delay stay in order.
func nextHop(delayMs int64) (level int32, leftMs int64) {
	level = delayLevel(max(1, delayMs/1000*1000))
	return level, max(0, delayMs-1000<<level)
}

// describeDelayed tells a scan when a record leaves a partition of the delay topic.
func describeDelayed(r *batch.Record, level int32, now int64) queue.Record {
	out := queue.Record{Size: sizeOf(r), Expires: releaseTime(r, level, now)}
	if level == 0 && header(r, headerLeft) != nil {
		// Only here do stays differ in length. A timer lets the scan reach the shorter ones behind.
		out.Due = min(out.Expires, now+1000)
	}
	return out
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

// sendDue follows a Sync, whose outcome is synced. delays is the topic that has the record.
func (r *Routes) sendDue(delays metadata.UUID, exchange string, record *batch.Record, synced error, done func(error)) {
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
	err = cmp.Or(synced, err, r.awaitPriorities(queues, record.Headers))
	if err != nil || len(queues) == 0 {
		done(cmp.Or(err, errUnroutable))
		return
	}
	recordFor := func(q *topicconfig.Queue) batch.Record {
		return r.s.recordOf(q, &Message{Key: record.Key, Body: record.Value, Headers: record.Headers})
	}
	g := &gathering{
		s: r.s, waiting: Targets{now: idsOf(queues), delays: delays}, atOnce: deadCopiesAtOnce, recordFor: recordFor,
		done: done, retriesApart: true, site: callsite.AppendDueRouted,
	}
	g.scatter()
}

// sendOrRetryApart returns a copy that its queue does not take to the delay topic, addressed to that queue. To route
// the message again would give the other queues another copy with each attempt.
func (g *gathering) sendOrRetryApart(to forward.Partition, record batch.Record) {
	retry := func() {
		probe.Hit(probe.QueueDueRetried)
		addressed := record
		addressed.Headers = append(slices.Clip(record.Headers), newTargetHeader(to))
		first := forward.Partition{Topic: g.waiting.delays}
		g.s.deps.Forwarder.Publish(&forward.Publication{
			Site: callsite.AppendDueRetry, To: first, Records: []batch.Record{addressed}, Done: g.copied,
		})
	}
	t := g.s.deps.Topics.ByID(to.Topic)
	if t != nil && t.Partitions[to.Index].Offline != "" || host.Buggify(g.s.h, "broker.queue.spill") {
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
	g.s.gates.publish(&forward.Publication{Site: g.site, To: to, Records: []batch.Record{record}, Done: done})
}
