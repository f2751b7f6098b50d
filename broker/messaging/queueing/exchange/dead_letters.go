package exchange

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
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/callsite"
)

// deadCopiesAtOnce bounds the memory of a dead letter that many queues take.
const deadCopiesAtOnce = 16

// SendDeadLetter routes a dead letter, and calls done once with the outcome of all its copies. synced is the error of
// the Sync that must precede it.
func (r *Routes) SendDeadLetter(route *queuedef.DeadLetterRoute, record *batch.Record, synced error, done func(error)) {
	w := traversal{r: r, m: queuedef.EnvelopeOf(record.Key, record.Headers)}
	err := w.run(route.Names, route.Names.Add(route.Exchange))
	if errors.Is(err, queuedef.ErrNotFound) {
		err = nil
	}
	inCycle := func(t *replica.Topic) bool {
		return queuedef.ClosesCycle(route.Deaths, route.Names.Strip(cmp.Or(queuedef.DeclaredOf(t).Name, t.Name)))
	}
	// A dead letter does not return to a queue that it has left, unless a consumer has rejected it since.
	w.now = slices.DeleteFunc(w.now, inCycle)
	w.later = slices.DeleteFunc(w.later, inCycle)
	routed := len(w.now)+len(w.delaying) > 0
	if route.ReachedTargets != nil {
		w.skipReached(route.ReachedTargets)
	}
	var targets Targets
	err = cmp.Or(synced, err, r.checkRights(route, w.now), checkTargets(w.now, record))
	if err == nil {
		targets, err = w.targets(record)
	}
	if err == nil && targets.Len() == 0 && routed && route.ReachedTargets != nil {
		done(nil) // the queues that lacked a copy were unbound or deleted
		return
	}
	if err != nil || targets.Len() == 0 {
		done(cmp.Or(err, queuedef.ErrUnroutable))
		return
	}
	r.cluster.ExpectPriority(record.Headers, w.now...)
	recordFor := func(q *topicconfig.Queue) batch.Record {
		copied := *record
		copied.Headers = queuedef.WithPolicyTTL(record.Headers, q)
		return copied
	}
	f := &fanOut{
		cluster: r.cluster, admission: &r.admission, site: callsite.AppendDeadRouted, waiting: targets,
		atOnce: deadCopiesAtOnce, recordFor: recordFor, done: done, reachedTargets: route.ReachedTargets,
	}
	f.sendRound()
}

var (
	errRouteDenied  = errors.New("an ACL denies Write")
	errRouteRevoked = errors.New("the user who declared the queue has lost Write")
)

// checkRights keeps an open route from reaching a queue that an ACL has closed since the route was set (rule 79). The
// error leaves the dead letter in its own queue, because dropping it would lose a confirmed message.
func (r *Routes) checkRights(route *queuedef.DeadLetterRoute, targets []*replica.Topic) error {
	if route.Grantor == nil {
		return nil
	}
	source := route.Deaths[0].Queue
	var anyUser queuedef.Grantor
	for _, t := range targets {
		name := route.Names.Strip(cmp.Or(queuedef.DeclaredOf(t).Name, t.Name))
		isDenied := r.cluster.IsDeniedWrite(*route.Grantor, t.Name) ||
			hasUncheckedKeys(route, name) && r.cluster.IsDeniedWrite(anyUser, t.Name)
		if name != source && isDenied {
			return fmt.Errorf("%w on the queue %q; delete that Deny, or set a policy with dead-letter-routing-key",
				errRouteDenied, name)
		}
		if name != source && !r.isStillGranted(route, t) {
			return fmt.Errorf("%w on %s and on the queue %q; grant one to %s, or set a policy with dead-letter-routing-key",
				errRouteRevoked, queuedef.ExchangePrefix+queuedef.DefaultExchange, name, route.Grantor.Principal)
		}
	}
	return nil
}

// isStillGranted reports whether the user who declared an open route has the right that the declaration needed, or may
// write to the target anyway. An unknown user passes, because a queue of an older version could otherwise never move a
// dead letter.
func (r *Routes) isStillGranted(route *queuedef.DeadLetterRoute, target *replica.Topic) bool {
	user := *route.Grantor
	anyQueue := queuedef.ExchangeResource(route.Names.Add(queuedef.DefaultExchange))
	return user.Principal == "" || r.cluster.MayWrite(user, anyQueue) || r.cluster.MayWrite(user, target.Name)
}

// hasUncheckedKeys reports whether a dead letter has come from another queue. The broker checks a publisher's routing
// keys only against the first queue's route. A retry is exempt, because it has been in target before.
func hasUncheckedKeys(route *queuedef.DeadLetterRoute, target string) (unchecked bool) {
	for _, death := range route.Deaths {
		if death.Queue == target {
			return false
		}
		unchecked = unchecked || death.Queue != route.Deaths[0].Queue
	}
	return unchecked
}

// checkTargets returns an error if a target is certain to fail, so that no copy is sent. Otherwise each retry would
// give the other targets another copy.
func checkTargets(targets []*replica.Topic, record *batch.Record) error {
	for _, t := range targets {
		if offline := t.Partitions[forward.PartitionOf(record.Key, len(t.Partitions))].Offline; offline != "" {
			return replica.Explain(replica.ErrStorage, offline)
		}
		if queuedef.SizeOf(record) > t.Config().MaxBatchBytes {
			return replica.Explain(batch.ErrTooLarge,
				fmt.Sprintf("the message is too large for %s; unbind it, or raise a Kafka topic's max.message.bytes", t.Name))
		}
	}
	return nil
}

// skipReached removes the targets that already have their copy from an earlier attempt. Call it before any copy is
// sent.
func (w *traversal) skipReached(r *queuedef.ReachedTargets) {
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
func (f *fanOut) copiedTo(target queue.Target) func(int, int64, error) {
	if f.reachedTargets == nil {
		return f.copied
	}
	return func(i int, offset int64, err error) {
		if err == nil {
			f.reachedTargets.Add(target)
		} else if errors.Is(err, replica.ErrUnknownPartition) { // retry, because it may have been the only target
			err = errTargetDeleted
		}
		f.copied(i, offset, err)
	}
}
