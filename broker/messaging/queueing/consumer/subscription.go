package consumer

import (
	"cmp"
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

// Subscription delivers the messages of a queue to a Consumer. A front end either calls Run from a task of its own, or
// Start, Refresh and Leave. It has one member in the feed of each partition, and the tasks of those feeds call the
// Consumer. Messages that the Consumer does not take go back to the queue without counting as delivered, so a consumer
// that leaves uses up no delivery limit. Any task may call Wake and Fail.
type Subscription struct {
	// Priority must be set before the subscription starts. The subscription gets messages only while no consumer with a
	// higher priority has credit.
	Priority int32

	ch       *Channel
	queue    queuedef.Queue
	consumer Consumer

	// Guarded by ch.mu.
	changed host.Cond
	members []*member  // by partition
	own     roundRobin // of its members, which all draw on one consumer's credit
	err     error
	onFail  func(error) // set once Start has joined the feeds
}

// Subscribe returns a Subscription that does nothing until Run or Start.
func (ch *Channel) Subscribe(q queuedef.Queue, c Consumer) *Subscription {
	sub := &Subscription{ch: ch, queue: q, consumer: c}
	sub.changed.Init(ch.cluster.Host, &ch.mu)
	return sub
}

// Wake resumes delivery. Call it when a consumer's credit rises from zero, because feeds stop asking a consumer that
// has none.
func (sub *Subscription) Wake() {
	sub.ch.mu.Lock()
	defer sub.ch.mu.Unlock()
	for _, m := range sub.members {
		m.wake()
	}
}

// Fail ends the deliveries with an error.
func (sub *Subscription) Fail(err error) {
	sub.ch.mu.Lock()
	sub.err = cmp.Or(sub.err, err)
	sub.changed.Signal()
	onFail := sub.onFail
	sub.ch.mu.Unlock()
	if onFail != nil && err != nil {
		onFail(err)
	}
}

// Run delivers until sc ends or the broker drains, or returns the error that no retry can cure. It ends with Leave.
func (sub *Subscription) Run(sc *host.Scope) error {
	defer sub.Leave()
	for {
		if joined, err := sub.Start(sc, nil); !joined {
			return err
		}
		if err := sub.pause(sc); err != nil && sc.Err() == nil {
			return err
		}
	}
}

// Start is Run without Leave, but returns true as soon as the feeds deliver. From then on the subscription needs no
// task, and its errors go to onFail.
func (sub *Subscription) Start(sc *host.Scope, onFail func(error)) (joined bool, _ error) {
	for delays := retryDelays(); sc.Err() == nil && !sub.ch.cluster.Supervisor.Draining(); {
		switch err := sub.Refresh(sc); {
		case err == nil:
			err = sub.reportTo(onFail)
			return err == nil, err
		case errors.Is(err, forward.ErrUnavailable), errors.Is(err, replica.ErrUnknownOutcome):
			_ = delays.Wait(sc, sub.ch.cluster.Host) // the loop tests the scope
		case sc.Err() == nil:
			return false, err
		}
	}
	return false, nil
}

// reportTo sends later failures to onFail, and returns the one that has already happened, if any.
func (sub *Subscription) reportTo(onFail func(error)) error {
	sub.ch.mu.Lock()
	defer sub.ch.mu.Unlock()
	sub.onFail = onFail
	return sub.err
}

func retryDelays() backoff.Exponential {
	return backoff.Exponential{Min: 10 * time.Millisecond, Max: time.Second}
}

// pause waits until the next Refresh is due, and returns the subscription's error. It returns early after Fail.
func (sub *Subscription) pause(sc *host.Scope) error {
	sub.ch.mu.Lock()
	defer sub.ch.mu.Unlock()
	if sub.err == nil {
		_ = sub.changed.Wait(sc, sub.ch.cluster.Now().Add(queuerpc.SyncEvery)) // the caller looks again either way
	}
	return sub.err
}

// Refresh joins the partitions that the topic has gained. One task at a time calls it regularly after Start.
func (sub *Subscription) Refresh(sc *host.Scope) error {
	topic, r, err := sub.ch.cluster.Address(sc, sub.queue)
	for err == nil && len(sub.members) < len(topic.Partitions) {
		sub.queue.ID = topic.ID
		err = sub.ch.join(r, int32(len(sub.members)), func(f *feed) {
			m := &member{sub: sub, feed: f, rank: sub.rankIn(topic)}
			sub.members = append(sub.members, m)
			f.members = append(f.members, m)
			f.memberChanges.Add(1)
			f.markReady(m)
		})
	}
	return err
}

func (sub *Subscription) rankIn(t *replica.Topic) queue.Rank {
	q := queuedef.QueueOf(t)
	rank := queue.Rank{Priority: sub.Priority}
	if !q.Discipline.SingleActive {
		return rank
	}
	rank.Since = max(1, sub.ch.cluster.Host.Wall().UnixMicro())
	if !queuedef.PolicyOf(q).RanksActiveConsumers { // as in RabbitMQ
		rank.Priority = 0
	}
	return rank
}

// Announce begins the deliveries before Start, and leaves it to Start to report errors. If the queue has a Discipline,
// such as a length limit or a single active consumer, or the subscription has a priority, then the fate of the next
// message depends on this consumer. Announce then also waits briefly until the leader knows the consumer's credit,
// which may take a write.
func (sub *Subscription) Announce(sc *host.Scope) {
	if sub.Refresh(sc) != nil {
		return
	}
	f := sub.members[0].feed
	if t := sub.ch.cluster.Topics.ByID(f.key.topic); t == nil ||
		queuedef.QueueOf(t).Discipline == (queuedef.Discipline{}) && sub.Priority == 0 {
		return
	}
	// The wait is short and its error is ignored, so that a client can subscribe during an outage.
	announced := func(*queue.Holdings) uint64 { return f.announced }
	_ = f.await(sc, announced, f.memberChanges.Load(), sub.ch.cluster.Now().Add(queuerpc.CollectTimeout))
}

// Leave stops the deliveries. Call it once Start and every Refresh have returned. An Offer may still be under way,
// which the channel's next Flush waits for.
func (sub *Subscription) Leave() {
	ch := sub.ch
	ch.mu.Lock()
	defer ch.mu.Unlock()
	for _, m := range sub.members {
		m.endTurnLocked()
		owed := m.feed.removeMember(m)
		if l := ch.links[m.feed.key]; l != nil && l.feed == m.feed {
			l.owed = max(l.owed, owed)
		}
	}
	sub.members = nil
}
