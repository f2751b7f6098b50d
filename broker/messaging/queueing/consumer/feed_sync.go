package consumer

import (
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/window"
)

// run is the task of a feed. It returns nil once the feed has left, or the error that no retry can cure.
func (f *feed) run(sc *host.Scope) error {
	h := f.cluster.Host
	for delays := retryDelays(); sc.Err() == nil; {
		left, err := f.sync(sc)
		switch {
		case left:
			return nil
		case err == nil:
			delays.Reset()
			_ = f.parker.Park(sc, min(f.retryAt, f.syncedAt.Add(queuerpc.SyncEvery))) // the loop tests every reason
		case errors.Is(err, forward.ErrUnavailable), errors.Is(err, replica.ErrUnknownOutcome):
			probe.Hit(probe.QueueSyncRetried)
			f.do(func() { f.lastErr = err })
			if t := f.cluster.Topics.ByID(f.key.topic); t != nil && sc.Err() == nil {
				f.cluster.NoteStall(t.Name, "has consumers that cannot reach its leader: "+err.Error())
			}
			_ = delays.Wait(sc, h)
		default:
			return err
		}
	}
	return sc.Err()
}

// sync calls the leader once, and offers the messages of the reply to the consumers. left reports that the feed has
// ended its registration.
//
// It reads the credit before the settlements. So if the release of a message has freed credit, the leader learns of the
// release no later than of the credit, and delivers that message next. beginSync allows for the opposite case.
func (f *feed) sync(sc *host.Scope) (left bool, _ error) {
	memberChanges := f.memberChanges.Load()
	f.lateReleases.Store(0)
	grants, sum := f.collectCredit()
	hold := &queuerpc.HoldRequest{Holder: f.id, LeaderEpoch: f.leaderEpoch, Demand: sum}
	gets, needed := f.beginSync(hold)
	if !needed {
		return false, nil
	}
	op := queuerpc.Sync{Hold: hold, Size: queuerpc.Size{MaxBytes: syncBytes}}
	f.cluster.LimitSize(&op.Size, f.key.topic, f.key.partition)
	if count := hold.Demand.Credit + hold.Gets; count > 0 && f.withheld > 0 {
		memory := f.cluster.AdmitWithheld(sc, &op.Size, f.key.topic, f.withheld, count)
		defer memory.Release() // only after the offer, from when the consumers account for the messages
		f.withheld = 0
	}
	if len(hold.Settlements) > 0 {
		window.Enter(f.cluster.Host, window.QueueSettling)
	}
	reply, err := f.cluster.Sync(sc, f.target, op, f.key.partition)
	got := &reply.Received
	if err == nil && (reply.Hold == nil || len(got.Deliveries) > hold.Demand.Credit+hold.Gets) {
		err = replica.Explain(replica.ErrUnknownOutcome, queuerpc.ErrMalformed.Error())
	}
	if err != nil {
		f.offer(grants, nil)
		return false, err
	}
	verdict, deliveries := f.endSync(&reply, gets, memberChanges)
	f.syncedAt = f.cluster.Now()
	f.asked = hold.Demand.Room - len(deliveries)
	if hold.Demand.Credit > 0 {
		f.foundEmpty = len(deliveries) == 0 && got.Withheld == 0
	}
	f.withheld = max(f.withheld, got.Withheld)
	f.offer(grants, deliveries)
	switch {
	case verdict == queue.HoldsLost:
		return false, ErrHoldsLost
	case verdict == queue.ReportNeeded, len(got.Deliveries) > 0, got.Withheld > 0:
		f.parker.Unpark()
	case got.Limit == queue.MemoryLimit:
		for _, g := range grants {
			g.member.sub.consumer.OverLimit()
		}
	case !reply.Hold.Searched && f.hasGets():
		f.retryAt = min(f.retryAt, f.syncedAt.Add(queuerpc.AwaitRetry))
	}
	return hold.Leave && verdict == queue.Synced, nil
}

// beginSync completes a request, and returns the gets that it serves. needed is false if there is nothing to tell the
// leader or to ask of it. beginSync also closes a feed that is no longer used.
func (f *feed) beginSync(hold *queuerpc.HoldRequest) (gets []*pendingGet, needed bool) {
	now := f.cluster.Now()
	draining := f.cluster.Supervisor.Draining()
	called := f.called.Swap(false) || now.Sub(f.syncedAt) >= queuerpc.SyncEvery
	f.mu.Lock()
	defer f.mu.Unlock()
	called = called || f.memberChanges.Load() > f.announced
	f.gets = slices.DeleteFunc(f.gets, func(g *pendingGet) bool { return g.done })
	for _, g := range f.gets {
		g.yielding = hold.Demand.Credit > 0 && !g.yielded
		if !g.yielding {
			gets = append(gets, g)
		}
	}
	hold.Gets = len(gets)
	// The credit lacks the room that these have freed, and a full quorum queue would drop them. The next sync is exact.
	if len(f.members) > 0 {
		hold.Demand.Room += int(f.lateReleases.Load())
	}
	hold.Flush = f.flushTo > f.holdings.Stored()
	unused := len(f.members)+hold.Gets+hold.Demand.Credit == 0 && f.holdings.Held() == 0
	// An unused feed closes at once if the broker drains, and otherwise after feedLinger, with all settlements stored.
	isIdle := unused && !f.holdings.Unstored() && longtimer.FeedIdle.Passed(f.cluster.Host, now.Sub(f.usedAt), feedLinger)
	f.closed = f.closed || unused && draining || isIdle
	hold.Leave = f.closed
	f.expectsMessages = hold.Demand.Credit > 0
	// A sync is needed to ask for messages, to take back room that the leader knows of, to answer a wakeup, to flush, to
	// leave, or to send settlements or a report.
	if hold.Demand.Credit+hold.Gets+f.asked == 0 && !called && !hold.Flush && !hold.Leave && !f.holdings.HasNews() {
		return nil, false
	}
	hold.Sync = f.holdings.Begin()
	return gets, true
}

// endSync applies the leader's reply to the holdings. It gives the last deliveries to the request's gets, and returns
// the others.
func (f *feed) endSync(
	reply *queuerpc.SyncReply, gets []*pendingGet, memberChanges uint64,
) (queue.Verdict, []queuedef.Delivery) {
	f.mu.Lock()
	defer f.mu.Unlock()
	got := &reply.Received
	verdict := f.holdings.End(reply.Hold.SyncResult)
	if verdict != queue.Synced {
		return verdict, nil
	}
	f.leaderEpoch = reply.Hold.LeaderEpoch
	f.lastErr = nil
	f.announced = memberChanges
	f.changed.Broadcast()
	for _, g := range f.gets {
		if g.yielding && reply.Hold.Searched {
			g.yielded = true
			f.parker.Unpark()
		}
	}
	deliveries := got.Deliveries
	for i := range deliveries {
		deliveries[i].Topic = f.key.topic
		f.holdings.Take(deliveries[i].Offset)
	}
	forConsumers := max(len(deliveries)-len(gets), 0)
	forGets := deliveries[forConsumers:]
	for i, g := range gets {
		switch {
		case i < len(forGets) && g.done: // the get has timed out meanwhile
			f.settleLocked(returning(forGets[i : i+1]))
		case i < len(forGets):
			g.got = forGets[i : i+1]
			g.done = true
		case len(deliveries) == 0 && reply.Hold.Searched && !g.done:
			g.err = queuedef.LimitError(got.Limit)
			g.done = true
		}
	}
	return verdict, deliveries[:forConsumers:forConsumers]
}

// offer passes deliveries to the consumers, gives back those that they refuse, and puts the members back on the ready
// list. The members that got a message go to the end, and the others keep their places.
func (f *feed) offer(grants []grant, deliveries []queuedef.Delivery) {
	next := assignRoundRobin(grants, deliveries)
	var refused []queuedef.Ack
	for _, g := range grants {
		if len(g.assigned) > 0 {
			refused = append(refused, returning(g.assigned[g.member.sub.consumer.Offer(g.assigned):])...)
		}
		if f.withheld == 0 { // otherwise the next sync completes its turn
			g.member.endTurn()
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.settleLocked(refused)
	f.expectsMessages = len(refused) > 0
	kept := 0
	for i := range grants {
		if g := grants[(next+i)%len(grants)]; len(g.assigned) > 0 {
			g.member.rank.Active = g.member.rank.Since != 0
			f.enqueueReady(g.member, len(f.ready))
		} else {
			f.enqueueReady(g.member, min(kept, len(f.ready)))
			kept++
		}
	}
}
