package queueing

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/callsite"
)

// deadCopiesAtOnce bounds the memory of a dead letter that many queues take.
const deadCopiesAtOnce = 16

// SendDeadLetter follows a Sync, whose outcome is synced.
func (r *Routes) SendDeadLetter(route *deadLetterRoute, record *batch.Record, synced error, done func(error)) {
	w := traversal{r: r, m: envelopeOf(record.Key, record.Headers)}
	err := w.run(route.names, route.names.Add(route.exchange))
	if errors.Is(err, ErrNotFound) {
		err = nil
	}
	inCycle := func(t *replica.Topic) bool {
		return closesCycle(route.deaths, route.names.Strip(cmp.Or(queueOf(t).Name, t.Name)))
	}
	w.now, w.later = slices.DeleteFunc(w.now, inCycle), slices.DeleteFunc(w.later, inCycle)
	routed := len(w.now)+len(w.delaying) > 0
	if route.reachedTargets != nil {
		w.skipReached(route.reachedTargets)
	}
	var targets Targets
	err = cmp.Or(synced, err, checkTargets(w.now, record))
	if err == nil {
		targets, err = w.targets(record)
	}
	if err == nil && targets.Len() == 0 && routed && route.reachedTargets != nil {
		done(nil) // the queues that lacked a copy were unbound or deleted
		return
	}
	if err != nil || targets.Len() == 0 {
		done(cmp.Or(err, errUnroutable))
		return
	}
	r.cluster.expectPriority(record.Headers, w.now...)
	recordFor := func(*topicconfig.Queue) batch.Record { return *record }
	g := &fanOut{cluster: r.cluster, admission: &r.admission, waiting: targets, atOnce: deadCopiesAtOnce, recordFor: recordFor, done: done}
	g.site = callsite.AppendDeadRouted
	g.reachedTargets = route.reachedTargets
	g.sendRound()
}

// checkTargets finds the failures that last. Otherwise each attempt would give the other queues another copy.
func checkTargets(targets []*replica.Topic, record *batch.Record) error {
	for _, t := range targets {
		if offline := t.Partitions[forward.PartitionOf(record.Key, len(t.Partitions))].Offline; offline != "" {
			return replica.Explain(replica.ErrStorage, offline)
		}
		if sizeOf(record) > t.Config().MaxBatchBytes {
			return replica.Explain(batch.ErrTooLarge,
				fmt.Sprintf("the message is too large for %s; unbind it, or raise a Kafka topic's max.message.bytes", t.Name))
		}
	}
	return nil
}

// skipReached removes the targets that have their copy. No copy is on its way yet.
func (w *traversal) skipReached(r *reachedTargets) {
	w.now = slices.DeleteFunc(w.now, func(t *replica.Topic) bool {
		return r.Has(queue.Target(t.ID))
	})
	w.delaying = slices.DeleteFunc(w.delaying, func(exchange string) bool {
		return r.Has(exchangeTarget(exchange))
	})
}

// exchangeTarget identifies a delayed-message exchange, which stores a copy as a queue does.
func exchangeTarget(name string) queue.Target {
	sum := sha256.Sum256([]byte(name))
	return queue.Target(sum[:])
}

var errTargetDeleted = errors.New("a queue was deleted while the message was on its way there")

// copiedTo returns the function that takes the outcome of one target's copy.
func (g *fanOut) copiedTo(target queue.Target) func(int, int64, error) {
	if g.reachedTargets == nil {
		return g.copied
	}
	return func(i int, offset int64, err error) {
		if err == nil {
			g.reachedTargets.add(target)
		} else if errors.Is(err, replica.ErrUnknownPartition) { // it may have been the only target
			err = errTargetDeleted
		}
		g.copied(i, offset, err)
	}
}
