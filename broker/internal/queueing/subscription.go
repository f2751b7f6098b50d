package queueing

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/backoff"
)

// Subscription delivers the messages of a queue to a Consumer.
type Subscription struct {
	// Priority is set before it starts. It gets messages only while no consumer with a higher one has credit.
	Priority int32

	ch       *Channel
	queue    Queue
	consumer Consumer

	// Guarded by ch.mu.
	changed host.Cond
	seats   []*seat // by partition
	own     turnstile
	woken   bool
	err     error
	onFail  func(error) // set once Start has seated it
}

// seat is a subscription's place in the feed of one partition.
type seat struct {
	sub  *Subscription
	feed *feed
	rank queue.Rank // only Active changes, under feed.mu

	waitsAt *turnstile // guarded by the channel's mutex
	// Guarded by feed.mu.
	inLine, left bool
}

// turnstile gives the seats that share a credit their turns. Otherwise the nearest leader would always get it.
type turnstile struct {
	seats []*seat
	since host.Time // when another first waited for the first; 0 if none has
}

// Subscribe returns a Subscription that does nothing until Run or Start.
func (ch *Channel) Subscribe(q Queue, c Consumer) *Subscription {
	sub := &Subscription{ch: ch, queue: q, consumer: c}
	sub.changed.Init(ch.s.h, &ch.mu)
	return sub
}

// Wake follows new credit of a consumer that had none.
func (sub *Subscription) Wake() {
	sub.ch.mu.Lock()
	defer sub.ch.mu.Unlock()
	for _, t := range sub.seats {
		t.wake()
	}
	if len(sub.seats) == 0 {
		sub.woken = true
		sub.changed.Signal()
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
		if seated, err := sub.Start(sc, nil); !seated {
			return err
		}
		if err := sub.pause(sc, syncEvery); err != nil && sc.Err() == nil {
			return err
		}
	}
}

// Start is Run without Leave, but returns true as soon as the feeds deliver, which needs feature level 7. From then on
// the subscription needs no task, and its errors go to onFail.
func (sub *Subscription) Start(sc *host.Scope, onFail func(error)) (seated bool, _ error) {
	s := sub.ch.s
	for delays := retryDelays(); sc.Err() == nil && !s.deps.Supervisor.Draining(); {
		step, fed := sub.leaseNext, s.hasDeliveryLevel()
		if fed {
			step = sub.Refresh
		}
		switch err := step(sc); {
		case err == nil && fed:
			err = sub.reportTo(onFail)
			return err == nil, err
		case err == nil:
			delays.Reset()
		case errors.Is(err, forward.ErrUnavailable), errors.Is(err, replica.ErrUnknownOutcome):
			_ = delays.Wait(sc, s.h) // the loop tests the scope
		case sc.Err() == nil:
			return false, err
		}
	}
	return false, nil
}

// reportTo returns the failure that came too early for onFail.
func (sub *Subscription) reportTo(onFail func(error)) error {
	sub.ch.mu.Lock()
	defer sub.ch.mu.Unlock()
	sub.onFail = onFail
	return sub.err
}

func retryDelays() backoff.Exponential {
	return backoff.Exponential{Min: 10 * time.Millisecond, Max: time.Second}
}

// pause returns early after Fail, and below feature level 7 after Wake.
func (sub *Subscription) pause(sc *host.Scope, d time.Duration) error {
	sub.ch.mu.Lock()
	defer sub.ch.mu.Unlock()
	if sub.err == nil && !sub.woken && d > 0 {
		_ = sub.changed.Wait(sc, sub.ch.s.h.Now().Add(d)) // the caller looks again either way
	}
	sub.woken = false
	return sub.err
}

// Refresh joins the partitions that the topic has gained. One task at a time calls it regularly after Start.
func (sub *Subscription) Refresh(sc *host.Scope) error {
	topic, r, err := sub.ch.s.address(sc, sub.queue, opSync)
	for err == nil && len(sub.seats) < len(topic.Partitions) {
		sub.queue.ID = topic.ID
		err = sub.ch.join(r, int32(len(sub.seats)), func(f *feed) {
			t := &seat{sub: sub, feed: f, rank: sub.rankIn(topic)}
			sub.seats, f.seats = append(sub.seats, t), append(f.seats, t)
			f.seatings.Add(1)
			f.lineUp(t)
		})
	}
	return err
}

func (sub *Subscription) rankIn(t *replica.Topic) queue.Rank {
	q, rank := queueOf(t), queue.Rank{Priority: sub.Priority}
	if !q.Discipline.SingleActive {
		return rank
	}
	rank.Since = max(1, sub.ch.s.h.Wall().UnixMicro())
	if !isQuorum(q) { // as in RabbitMQ
		rank.Priority = 0
	}
	return rank
}

// Announce may precede Start, which reports its errors. It begins the deliveries. Where the fate of the next message
// depends on this consumer, it also waits until the leader knows its credit, which may take a write.
func (sub *Subscription) Announce(sc *host.Scope) {
	s := sub.ch.s
	if !s.hasDeliveryLevel() || sub.Refresh(sc) != nil {
		return
	}
	f := sub.seats[0].feed
	if t := s.deps.Topics.ByID(f.key.topic); t == nil || queueOf(t).Discipline == (Discipline{}) && sub.Priority == 0 {
		return
	}
	announced := func(*queue.Holdings) uint64 { return f.announced }
	_ = f.await(sc, announced, f.seatings.Load(), s.h.Now().Add(collectTimeout)) // a client can subscribe in an outage
}

// Leave follows Start and every Refresh. An Offer may still be under way, which the channel's next Flush waits for.
func (sub *Subscription) Leave() {
	ch := sub.ch
	ch.mu.Lock()
	defer ch.mu.Unlock()
	for _, t := range sub.seats {
		t.endTurnLocked()
		if owed, l := t.feed.unseat(t), ch.links[t.feed.key]; l != nil && l.feed == t.feed {
			l.owed = max(l.owed, owed)
		}
	}
	sub.seats = nil
}

// leaseNext delivers one batch below feature level 7.
func (sub *Subscription) leaseNext(sc *host.Scope) error {
	ch := sub.ch
	if credit := sub.consumer.Credit(); credit.Messages == 0 { // it must not take the turn of others
		return sub.pause(sc, cmp.Or(credit.RetryAfter, syncEvery))
	}
	if !ch.s.Await(sc, sub.queue, ch.s.h.Now().Add(syncEvery)) {
		return nil
	}
	most := sub.consumer.Credit().Messages
	if err := ch.leases.Flush(sc); err != nil || most == 0 { // released messages come first
		return err
	}
	deliveries, err := ch.lease(sub.queue, most)
	if len(deliveries) > 0 {
		ch.leases.Settle(sub.queue, returning(deliveries[sub.consumer.Offer(deliveries):])...)
	}
	return cmp.Or(sub.pause(sc, 0), err)
}

func (t *seat) wake() {
	t.feed.do(func() { t.feed.lineUp(t) })
}

// credit returns none while it is the turn of another seat. Only the task of its feed calls it.
func (t *seat) credit(now host.Time) Credit {
	credit, ch := t.sub.consumer.Credit(), t.sub.ch
	ch.mu.Lock()
	defer ch.mu.Unlock()
	var line *turnstile
	switch {
	case len(t.sub.seats) == 0 || t.sub.err != nil:
		return Credit{}
	case t.feed.dry: // it competes for nothing, and idle seats would pass the turn round for ever
	case credit.Shared:
		line = &ch.shared
	case len(t.sub.seats) > 1:
		line = &t.sub.own
	}
	if t.waitsAt != line {
		t.endTurnLocked()
		t.waitsAt = line
		if line != nil {
			line.seats = append(line.seats, t)
		}
	}
	if line == nil || credit.Messages == 0 || line.seats[0] == t {
		return credit
	}
	line.since = cmp.Or(line.since, now)
	if now.Sub(line.since) >= turnTimeout {
		line.seats[0].endTurnLocked()
	}
	return Credit{RetryAfter: turnTimeout}
}

func (t *seat) endTurn() {
	t.sub.ch.mu.Lock()
	defer t.sub.ch.mu.Unlock()
	t.endTurnLocked()
}

func (t *seat) endTurnLocked() {
	line := t.waitsAt
	if line == nil {
		return
	}
	i := slices.Index(line.seats, t)
	t.waitsAt, line.seats = nil, slices.Delete(line.seats, i, i+1)
	if i == 0 {
		line.since = 0
		if len(line.seats) > 0 {
			line.seats[0].wake()
		}
	}
}

// bid is the credit of a seat in one sync.
type bid struct {
	seat   *seat
	credit int
	weight int // see Credit
	dealt  []Delivery
}

// dealInTurn gives each bid one delivery at a time, and returns the index of the bid whose turn is next. The bids have
// credit for all.
func dealInTurn(bids []bid, deliveries []Delivery) (next int) {
	if len(bids) == 1 {
		bids[0].dealt = deliveries
		return 0
	}
	for ; len(deliveries) > 0; next = (next + 1) % len(bids) {
		if b := &bids[next]; len(b.dealt) < b.credit {
			b.dealt, deliveries = append(b.dealt, deliveries[0]), deliveries[1:]
		}
	}
	return next
}
