package queueing

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	protocol "github.com/weirmq/weir/internal/window"
)

// run is the task of a feed. It returns nil once the feed has left, or the error that no retry can cure.
func (f *feed) run(sc *host.Scope) error {
	h := f.s.h
	for delays := retryDelays(); sc.Err() == nil; {
		left, err := f.sync(sc)
		switch {
		case left:
			return nil
		case err == nil:
			delays.Reset()
			_ = f.parker.Park(sc, min(f.retryAt, f.syncedAt.Add(syncEvery))) // the loop tests every reason
		case errors.Is(err, forward.ErrUnavailable), errors.Is(err, replica.ErrUnknownOutcome):
			probe.Hit(probe.QueueSyncRetried)
			f.do(func() { f.lastErr = err })
			if t := f.s.deps.Topics.ByID(f.key.topic); t != nil && sc.Err() == nil {
				f.s.NoteStall(t.Name, "has consumers that cannot reach its leader: "+err.Error())
			}
			_ = delays.Wait(sc, h)
		default:
			return err
		}
	}
	return sc.Err()
}

// sync calls the leader once, and deals what it responds. The credit is read before the settlements, so that a message
// whose release has freed credit is the next to come.
func (f *feed) sync(sc *host.Scope) (left bool, _ error) {
	seatings := f.seatings.Load()
	bids, sum := f.collectBids()
	hold := &holdRequest{holder: f.id, leaderEpoch: f.leaderEpoch, bid: sum}
	gets, needed := f.beginSync(hold)
	if !needed {
		return false, nil
	}
	r := f.request
	r.hold, r.maxBytes = hold, syncBytes
	f.s.limitSize(&r, f.key.partition)
	if count := hold.bid.Credit + hold.gets; count > 0 && f.withheld > 0 {
		memory := f.s.admitWithheld(sc, &r, f.withheld, count)
		defer memory.Release() // after the offer, by which the consumers count the messages
		f.withheld = 0
	}
	if len(hold.Settlements) > 0 {
		protocol.Enter(f.s.h, protocol.QueueSettling)
	}
	got, err := f.s.call(sc, r, f.key.partition)
	if err == nil && (got.hold == nil || len(got.deliveries) > hold.bid.Credit+hold.gets) {
		err = replica.Explain(replica.ErrUnknownOutcome, errMalformed.Error())
	}
	if err != nil {
		f.offer(bids, nil)
		return false, err
	}
	verdict, deliveries := f.endSync(got, gets, seatings)
	f.syncedAt, f.asked = f.s.h.Now(), hold.bid.Room-len(deliveries)
	if hold.bid.Credit > 0 {
		f.dry = len(deliveries) == 0 && got.withheld == 0
	}
	f.withheld = max(f.withheld, got.withheld)
	f.offer(bids, deliveries)
	switch {
	case verdict == queue.HoldsLost:
		return false, ErrHoldsLost
	case verdict == queue.ReportNeeded, len(got.deliveries) > 0, got.withheld > 0:
		f.parker.Unpark()
	case got.limit == queue.MemoryLimit:
		for _, b := range bids {
			b.seat.sub.consumer.OverLimit()
		}
	case len(gets) > 0 && !got.hold.searched:
		f.retryAt = min(f.retryAt, f.syncedAt.Add(awaitRetry))
	}
	return hold.leave && verdict == queue.Synced, nil
}

// beginSync completes a request, unless there is nothing to say or to ask.
func (f *feed) beginSync(hold *holdRequest) (gets []*pendingGet, needed bool) {
	now, draining := f.s.h.Now(), f.s.deps.Supervisor.Draining()
	called := f.called.Swap(false) || now.Sub(f.syncedAt) >= syncEvery
	f.mu.Lock()
	defer f.mu.Unlock()
	called = called || f.seatings.Load() > f.announced
	f.gets = slices.DeleteFunc(f.gets, func(g *pendingGet) bool { return g.done })
	for _, g := range f.gets {
		if hold.bid.Credit > 0 && !g.yielded { // as in RabbitMQ, a new message goes to a consumer that was waiting
			g.yielded = true
			f.parker.Unpark()
		} else {
			gets = append(gets, g)
		}
	}
	hold.gets, hold.flush = len(gets), f.flushTo > f.holdings.Stored()
	unused := len(f.seats)+hold.gets+hold.bid.Credit == 0 && f.holdings.Held() == 0
	f.closed = f.closed || unused && (draining || !f.holdings.Unstored() && now.Sub(f.usedAt) >= feedLinger)
	hold.leave, f.dealing = f.closed, hold.bid.Credit > 0
	if hold.bid.Credit+hold.gets+f.asked == 0 && !called && !hold.flush && !hold.leave && !f.holdings.HasNews() {
		return nil, false
	}
	hold.Sync = f.holdings.Begin()
	return gets, true
}

// endSync serves the gets of a request, and returns the other deliveries.
func (f *feed) endSync(got *response, gets []*pendingGet, seatings uint64) (queue.Verdict, []Delivery) {
	f.mu.Lock()
	defer f.mu.Unlock()
	verdict := f.holdings.End(got.hold.SyncResult)
	if verdict != queue.Synced {
		return verdict, nil
	}
	f.leaderEpoch, f.lastErr = got.hold.leaderEpoch, nil
	f.announced = seatings
	f.changed.Broadcast()
	if got.withheld > 0 && len(gets) == 0 { // the consumers have yet to get what the gets have left to them
		for _, g := range f.gets {
			g.yielded = false
		}
	}
	deliveries := got.deliveries
	for i := range deliveries {
		deliveries[i].Topic, deliveries[i].Held = f.key.topic, true
		f.holdings.Take(deliveries[i].Offset)
	}
	for i, g := range gets {
		switch {
		case i < len(deliveries) && g.done:
			f.settleLocked(returning(deliveries[i : i+1]))
		case i < len(deliveries):
			g.got, g.done = deliveries[i:i+1], true
		case len(deliveries) == 0 && got.hold.searched && !g.done:
			g.err, g.done = limitError(got.limit), true
		}
	}
	return verdict, deliveries[min(len(gets), len(deliveries)):]
}

// offer deals deliveries, and lines the seats up again: those that got none keep their places.
func (f *feed) offer(bids []bid, deliveries []Delivery) {
	next := dealInTurn(bids, deliveries)
	var refused []Ack
	for _, b := range bids {
		if len(b.dealt) > 0 {
			refused = append(refused, returning(b.dealt[b.seat.sub.consumer.Offer(b.dealt):])...)
		}
		if f.withheld == 0 { // otherwise the next sync completes its turn
			b.seat.endTurn()
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.settleLocked(refused)
	f.dealing = len(refused) > 0
	kept := 0
	for i := range bids {
		if b := bids[(next+i)%len(bids)]; len(b.dealt) > 0 {
			b.seat.rank.Active = b.seat.rank.Since != 0
			f.enterLine(b.seat, len(f.line))
		} else {
			f.enterLine(b.seat, min(kept, len(f.line)))
			kept++
		}
	}
}
