package queueing

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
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
	hold := &holdRequest{holder: f.id, leaderEpoch: f.leaderEpoch}
	bids := f.collectBids(hold)
	gets, needed := f.beginSync(hold)
	if !needed {
		return false, nil
	}
	r := f.request
	r.hold, r.maxBytes = hold, syncBytes
	if len(hold.Settlements) > 0 {
		protocol.Enter(f.s.h, protocol.QueueSettling)
	}
	got, err := f.s.call(sc, r, f.key.partition)
	if err == nil && (got.hold == nil || len(got.deliveries) > hold.credit+hold.gets) {
		err = replica.Explain(replica.ErrUnknownOutcome, errMalformed.Error())
	}
	if err != nil {
		f.offer(bids, nil)
		return false, err
	}
	verdict, deliveries := f.endSync(got, gets)
	f.syncedAt, f.asked = f.s.h.Now(), hold.credit-len(deliveries)
	if hold.credit > 0 {
		f.dry = len(deliveries) == 0
	}
	f.offer(bids, deliveries)
	switch {
	case verdict == queue.HoldsLost:
		return false, ErrHoldsLost
	case verdict == queue.ReportNeeded, len(got.deliveries) > 0:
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

// collectBids takes the first seats out of the line. Those without credit stay out until they are woken.
func (f *feed) collectBids(hold *holdRequest) (bids []bid) {
	now := f.s.h.Now()
	waiting := f.refreshLine(now)
	for ; waiting > 0 && len(bids) < bidsMax; waiting-- {
		t := f.firstInLine()
		if t == nil {
			break
		}
		switch credit := t.credit(now); {
		case credit.Messages > 0:
			bids = append(bids, bid{seat: t, credit: min(credit.Messages, BatchMax)})
			hold.consumers += max(credit.Weight, 1)
		case credit.RetryAfter > 0:
			f.retryAt = min(f.retryAt, now.Add(credit.RetryAfter))
		}
	}
	hold.consumers += waiting
	for i := range bids {
		if waiting > 0 { // the others get theirs before anyone gets a second
			bids[i].credit = 1
		}
		hold.credit += bids[i].credit
	}
	return bids
}

// refreshLine returns how many seats to ask.
func (f *feed) refreshLine(now host.Time) int {
	draining := f.s.deps.Supervisor.Draining()
	f.mu.Lock()
	defer f.mu.Unlock()
	if now >= f.retryAt {
		f.retryAt = now.Add(syncEvery)
		for _, t := range f.seats {
			f.enterLine(t, len(f.line))
		}
	}
	if draining {
		return 0
	}
	return len(f.line)
}

func (f *feed) firstInLine() *seat {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.line) == 0 {
		return nil
	}
	t := f.line[0]
	t.inLine, f.line = false, slices.Delete(f.line, 0, 1)
	return t
}

// beginSync completes a request, unless there is nothing to say or to ask.
func (f *feed) beginSync(hold *holdRequest) (gets []*pendingGet, needed bool) {
	now, draining := f.s.h.Now(), f.s.deps.Supervisor.Draining()
	called := f.called.Swap(false) || now.Sub(f.syncedAt) >= syncEvery
	f.mu.Lock()
	defer f.mu.Unlock()
	f.gets = slices.DeleteFunc(f.gets, func(g *pendingGet) bool { return g.done })
	hold.gets, hold.flush = len(f.gets), f.flushTo > f.holdings.Stored()
	unused := len(f.seats)+hold.gets+hold.credit == 0 && f.holdings.Held() == 0
	f.closed = f.closed || unused && (draining || !f.holdings.Unstored() && now.Sub(f.usedAt) >= feedLinger)
	hold.leave, f.dealing = f.closed, hold.credit > 0
	if hold.credit+hold.gets+f.asked == 0 && !called && !hold.flush && !hold.leave && !f.holdings.HasNews() {
		return nil, false
	}
	hold.Sync = f.holdings.Begin()
	return slices.Clone(f.gets), true
}

// endSync serves the gets of a request, and returns the other deliveries.
func (f *feed) endSync(got *response, gets []*pendingGet) (queue.Verdict, []Delivery) {
	f.mu.Lock()
	defer f.mu.Unlock()
	verdict := f.holdings.End(got.hold.SyncResult)
	if verdict != queue.Synced {
		return verdict, nil
	}
	f.leaderEpoch, f.lastErr = got.hold.leaderEpoch, nil
	f.changed.Broadcast()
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
		b.seat.endTurn()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.settleLocked(refused)
	f.dealing = len(refused) > 0
	kept := 0
	for i := range bids {
		if b := bids[(next+i)%len(bids)]; len(b.dealt) > 0 {
			f.enterLine(b.seat, len(f.line))
		} else {
			f.enterLine(b.seat, min(kept, len(f.line)))
			kept++
		}
	}
}
