package leader

import (
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
)

// lifetimeCheck is how often a leader looks whether the consumers of a temporary queue have vanished.
const lifetimeCheck = 5 * time.Second

// usage is what the leader of a queue's first partition knows of the queue's clients, and decides when a temporary
// queue ends. Consumers register and renew through queuerpc.Use, and a registration that is not renewed runs out.
// Nothing of it is stored. So a new leader waits until completeAt for the consumers to renew, or it would delete a
// queue that is in use. Once deleting is set, it refuses new consumers. It does no I/O, and Leader.mu guards it.
type usage struct {
	consumers  map[int64]registration
	expiresAt  host.Time // no registration ends earlier
	usedAt     host.Time // when a client last used the queue
	completeAt host.Time // until then, consumers that an earlier leader knew may be missing
	consumed   bool      // the queue has had a consumer
	deleting   bool

	policies queuedef.PolicySelection // under which usedAt counts
	// inheritedUntil is completeAt for a queue that a policy lets expire. Its consumers may have come before the policy,
	// and then are not recorded in the metadata. It is 0 if the queue has had no earlier leader.
	inheritedUntil host.Time
}

type registration struct {
	until     host.Time
	exclusive bool
}

func newUsage(q *topicconfig.Queue, now host.Time) *usage {
	u := &usage{consumers: map[int64]registration{}, usedAt: now, completeAt: now, consumed: q.Consumed}
	if q.Consumed {
		u.completeAt = now.Add(queuedef.RenewedLease)
	}
	return u
}

// adopt restarts the time to the queue's expiry if its policies have changed, as RabbitMQ does. Not every use was
// reported while the queue had no expiry.
func (u *usage) adopt(policies queuedef.PolicySelection, now host.Time) {
	if policies == u.policies {
		return
	}
	u.policies = policies
	u.usedAt = now
	if policies.Settings().Expires != nil {
		u.completeAt = max(u.completeAt, u.inheritedUntil)
	}
}

// expire forgets the consumers whose brokers have fallen silent, and counts the exclusive ones that are left.
func (u *usage) expire(now host.Time) (exclusive int) {
	if len(u.consumers) > 1 && now < u.expiresAt { // an exclusive consumer is alone
		return 0
	}
	u.expiresAt = now.Add(queuedef.RenewedLease)
	for consumer, r := range u.consumers {
		if r.until <= now {
			delete(u.consumers, consumer)
			continue
		}
		u.expiresAt = min(u.expiresAt, r.until)
		if r.exclusive {
			exclusive++
		}
	}
	return exclusive
}

// apply records a use of the queue. It fails if the queue is being deleted, or if a consumer conflicts with an
// exclusive one.
func (u *usage) apply(use queuedef.Use, now host.Time) error {
	if u.deleting {
		return replica.Explain(queuedef.ErrNotFound, "the queue is being deleted")
	}
	if use.Action == queuedef.Observe {
		u.expire(now)
		return nil
	}
	u.usedAt = now
	_, known := u.consumers[use.Consumer]
	delete(u.consumers, use.Consumer) // a request may be repeated
	registers := use.Action == queuedef.Subscribe || use.Action == queuedef.Renew
	// The renewal of a known consumer needs no check. A renewal that a new leader does not know is a new subscription.
	if use.Action != queuedef.Renew || !known {
		exclusive := u.expire(now)
		if registers && (exclusive > 0 || use.Exclusive && len(u.consumers) > 0) {
			return replica.Explain(queuedef.ErrConflict, "the queue is in exclusive use")
		}
	}
	if registers {
		u.consumers[use.Consumer] = registration{now.Add(queuedef.RenewedLease), use.Exclusive}
		u.consumed = true
	}
	return nil
}

// endsAt returns when the queue is to be deleted unless it is used before then, or 0 for never. While the queue has
// consumers, each call also counts as a use.
func (u *usage) endsAt(life queuedef.Lifetime, now host.Time) host.Time {
	u.expire(now)
	switch {
	case len(u.consumers) > 0:
		u.usedAt = now
	case life.AutoDelete && u.consumed:
		return u.completeAt
	case life.Expires > 0:
		return max(u.completeAt, u.usedAt.Add(time.Duration(life.Expires)*time.Millisecond))
	}
	return 0
}

// withUsage calls do under the leader's mutex.
func (l *Leader) withUsage(t *replica.Topic, p *replica.Partition, do func(u *usage, now host.Time)) {
	effective := queuedef.EffectiveOf(t) // before the mutex, which all tenants need
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.cluster.Now()
	if l.usages[p] == nil {
		l.usages[p] = newUsage(effective.Settings, now)
		if p.Epoch > 0 {
			l.usages[p].inheritedUntil = now.Add(queuedef.RenewedLease)
		}
		l.startSweeping()
	}
	l.usages[p].adopt(effective.Policies, now)
	do(l.usages[p], now)
}

func dependsOnUse(life queuedef.Lifetime) bool { return life.AutoDelete || life.Expires > 0 }

func (c *leaderCall) use(sc *host.Scope, use queuedef.Use) (consumers int, err error) {
	if !c.cluster.Storage.CanServeReads() {
		return 0, replica.ErrNotLeader
	}
	if use.Action == queuedef.CatchUp {
		return 0, c.cluster.CatchUp(sc)
	}
	c.leader.withUsage(c.t, c.first, func(u *usage, now host.Time) {
		err = u.apply(use, now)
		consumers = len(u.consumers)
	})
	switch q := queuedef.QueueOf(c.t); {
	case err != nil || !dependsOnUse(q.Lifetime):
	// The first consumer is recorded in the metadata. The next leader then waits for consumers to renew, and deletes an
	// auto-delete queue if none does.
	case use.Action == queuedef.Subscribe && !q.Consumed:
		err = c.cluster.Rewrite(sc, c.t, func(q *topicconfig.Queue) error {
			q.Consumed = true
			return nil
		})
	case use.Action == queuedef.Unsubscribe:
		_, err = c.leader.reviewLifetime(sc, c.t, c.first)
	}
	return consumers, err
}

// reviewLifetime deletes a queue that has been unused for long enough, and otherwise schedules its next visit. The end
// of an exclusive queue's owner is a matter for the reconciling loop.
func (l *Leader) reviewLifetime(sc *host.Scope, t *replica.Topic, p *replica.Partition) (deleted bool, _ error) {
	life := queuedef.QueueOf(t).Lifetime
	if p.Index != 0 || t.Deleting || !dependsOnUse(life) {
		return false, nil
	}
	due := false
	wait := lifetimeCheck
	serving := l.cluster.Storage.CanServeReads()
	l.withUsage(t, p, func(u *usage, now host.Time) {
		if !serving { // consumers cannot renew meanwhile, so their absence proves nothing
			u.completeAt = now.Add(queuedef.RenewedLease)
		}
		if at := u.endsAt(life, now); at != 0 {
			due = at <= now
			wait = min(wait, at.Sub(now))
			u.deleting = due
		}
	})
	if !due {
		p.VisitQueueBy(l.cluster.Wall() + queuedef.AtLeastMs(wait))
		return false, nil
	}
	err := l.queues.Drop(sc, t)
	if err != nil {
		l.withUsage(t, p, func(u *usage, now host.Time) {
			u.deleting = false
			u.completeAt = now.Add(queuedef.RenewedLease)
		})
		p.VisitQueueBy(l.cluster.Wall() + visitRetryMs)
	}
	return err == nil, err
}

// sweepUsages drops the usages of partitions that have closed, and those of permanent queues without consumers.
func (l *Leader) sweepUsages() {
	l.mu.Lock()
	partitions := slices.SortedFunc(maps.Keys(l.usages), comparePartitions)
	l.mu.Unlock()
	for _, p := range partitions {
		_, _, closed := p.Bounds()
		temporary := p.Config().Queue.Temporary()
		if overlay := p.QueueOverlay(); overlay != nil {
			temporary = overlay.LastSettings().Temporary()
		}
		l.mu.Lock()
		u := l.usages[p]
		u.expire(l.cluster.Now())
		if closed != nil || !temporary && len(u.consumers) == 0 {
			delete(l.usages, p)
		}
		l.mu.Unlock()
	}
}
