package leader

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/queueing/cluster"
	"github.com/weirmq/weir/broker/internal/queueing/queuedef"
	"github.com/weirmq/weir/broker/internal/queueing/queuerpc"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

// sync applies a holder's settlements, notes its credit, and returns the messages that it may hold (rules 91 to 93).
func (c *leaderCall) sync(sc *host.Scope, op queuerpc.Sync) (out queuerpc.SyncReply, _ error) {
	if err := c.cluster.Require(cluster.Holds); err != nil {
		return out, err
	}
	r := op.Hold
	s := c.newSearch(queue.Hold, queuerpc.Receive{Size: op.Size})
	if r.Report && c.cluster.EpochHasEnded(r.Holder) { // so a registered holder that is not live has ended
		return out, replica.Explain(forward.ErrUnavailable, "the consumer's broker is not live")
	}
	pq := c.leader.partitionQueue(c.first, c.target.Group, true, r.Holder)
	_, end, err := c.first.Bounds()
	if err != nil {
		return out, err
	}
	out.Hold = &queuerpc.HoldResponse{LeaderEpoch: c.first.Epoch}
	intact := c.intactBelow(r, end)
	if err := pq.locked(func() error {
		err := pq.awaitLoaded(sc, s.until)
		if err == nil {
			pq.match = c.match
			pq.applySync(r, s, intact, end, out.Hold)
		}
		return err
	}); err != nil {
		return out, err
	}
	if r.Report { // its broker may have been fenced since the check above
		pq.evictWhere(c.cluster.EpochHasEnded)
	}
	if r.Leave && out.Hold.Verdict == queue.Synced {
		out.Hold.Stored = out.Hold.Write
		return out, pq.awaitStored(sc, out.Hold.Write)
	}
	if s.holder != nil && r.Demand.Credit+r.Gets > 0 {
		err = pq.collect(sc, r, s)
		out.Received = s.reply()
		out.Hold.Searched = err == nil && s.withheld == 0
	}
	returned := func(s queue.Settlement) bool { return s.Outcome != queue.Accept }
	if slices.ContainsFunc(r.Settlements, returned) {
		pq.scheduleDeadLetters(s.policy, 0)
	}
	if len(s.found) > 0 || slices.ContainsFunc(r.Settlements, returned) {
		pq.scheduleNewHead(s.policy)
	}
	if !c.cluster.Storage.CanServeReads() {
		return out, replica.ErrNotLeader // the holder's report undoes what it has not received
	}
	if len(s.found) > 0 || errors.Is(err, errSlow) {
		return out, nil
	}
	return out, err
}

// intactBelow returns the offset from which the log may have other records than the holder has seen (rule 77).
func (c *leaderCall) intactBelow(r *queuerpc.HoldRequest, end int64) int64 {
	if r.Report {
		for _, e := range c.first.LatestEpochs(delivery.QueueEpochsMax) {
			if e.Epoch > r.LeaderEpoch {
				return e.Start
			}
		}
	}
	return end
}

// applySync applies a sync to the state. If the holder may be given records, it sets s.holder. pq.mu is held.
func (pq *partitionQueue) applySync(r *queuerpc.HoldRequest, s *search, intact, end int64, out *queuerpc.HoldResponse) {
	holds := &pq.state.Holds
	wasKnown := holds.Known()
	isNew := holds.Find(r.Holder) == nil
	if wasKnown {
		pq.state.Reserve(end, pq.cluster.Wall())
	}
	out.StateEpoch = pq.writer.StateEpoch()
	out.Stored = pq.writes.stored
	switch {
	case r.StateEpoch != out.StateEpoch:
		out.Verdict = queue.ReportNeeded
	case r.End() > intact:
		out.Verdict = queue.HoldsLost
		pq.evict(r.Holder, end)
	default:
		out.Verdict = holds.Apply(r.Holder, &r.Sync, s.KeepsRejected())
	}
	if out.Verdict != queue.Synced {
		return
	}
	if r.Leave {
		pq.evict(r.Holder, end)
		out.Write = pq.commitLocked()
		return
	}
	h := holds.Find(r.Holder)
	if isNew {
		h.Registration = pq.commitLocked()
		pq.noteArrivals(end)
		pq.startDistributor()
	}
	pq.storeSettlements(h, r)
	out.Write = h.Settled
	h.Ask(r.Demand, pq.cluster.Wall())
	if holds.Known() {
		pq.state.Reserve(end, pq.cluster.Wall())
	}
	if h.Registration > pq.writes.stored {
		h.Awaited = h.Registration
	} else if holds.Known() {
		s.holder = h
		s.sequence = r.Sequence
	}
	frees := func(x queue.Settlement) bool { return x.Outcome != queue.Accept || s.FIFO || pq.limited }
	if r.Report || slices.ContainsFunc(r.Settlements, frees) || holds.Demand().Holders > min(r.Demand.Credit, 1) {
		pq.announce()
	}
	if !wasKnown && holds.Known() {
		pq.cluster.Wakeups.Send(pq.state.Holders...)
	}
	pq.charge()
}

// storeSettlements schedules the write of a holder's settlements. pq.mu is held.
func (pq *partitionQueue) storeSettlements(h *queue.Holding, r *queuerpc.HoldRequest) {
	if slices.ContainsFunc(r.Settlements, queue.Settlement.NeedsWrite) {
		h.Settled = pq.writes.begun + 1
		if pq.commitAt == 0 {
			pq.commitAt = pq.cluster.Now().Add(settlementDelay)
			pq.distributor.Unpark()
		}
	}
	if r.Flush && h.Settled > pq.writes.stored {
		h.Awaited = cmp.Or(h.Awaited, h.Settled)
		if h.Settled > pq.writes.begun {
			pq.commitLocked()
		}
	}
}

// wakeAwaiting wakes the holders whose awaited write is stored now. pq.mu is held.
func (pq *partitionQueue) wakeAwaiting() {
	for _, h := range pq.state.Holds.All() {
		if h.Awaited != 0 && h.Awaited <= pq.writes.stored {
			h.Awaited = 0
			pq.cluster.Wakeups.Send(h.Holder)
		}
	}
}

// evict removes a holder, so that the messages which it may have held are delivered again. pq.mu is held.
func (pq *partitionQueue) evict(id queue.Holder, logEnd int64) {
	if pq.state.Holds.Find(id) == nil {
		return
	}
	wasKnown := pq.state.Holds.Known()
	pq.state.Holds.Evict(id, logEnd)
	pq.commitLocked()
	pq.announce()
	if !wasKnown {
		pq.cluster.Wakeups.Send(pq.state.Holders...)
	}
}

// evictWhere removes the holders that have ended.
func (pq *partitionQueue) evictWhere(ended func(queue.Holder) bool) {
	for _, id := range pq.holders() {
		if !ended(id) {
			continue
		}
		if _, end, err := pq.partition.Bounds(); err == nil {
			pq.do(func() { pq.evict(id, end) })
		}
	}
}

func (pq *partitionQueue) holders() (list []queue.Holder) {
	pq.do(func() { list = pq.state.Holders })
	return list
}

func (pq *partitionQueue) demand() (demand queue.Demand) {
	pq.do(func() { demand = pq.state.Holds.Demand() })
	return demand
}

// collect gives a holder its share, or all that it has credit for if no other waits.
func (pq *partitionQueue) collect(sc *host.Scope, r *queuerpc.HoldRequest, s *search) (err error) {
	share := 0
	pq.do(func() {
		if pq.state.Holds.Claim(s.holder) {
			share = r.Demand.Credit
			s.claimed = r.Demand.Credit > 0
		}
	})
	if share > 0 && pq.demand().Holders > 1 {
		_, err = pq.distribute(sc, s.policy)
		pq.do(func() { share = s.holder.Dealt() })
		// Its share may have lapsed while it waited for memory, and so may the next one's.
		if s.sizeMax > queuedef.OrdinaryBytesMax {
			share = max(share, 1)
		}
	}
	s.max = min(share+r.Gets, queuedef.BatchMax)
	if s.max > 0 && err == nil {
		err = pq.scan(sc, s)
	}
	if s.withheld > 0 { // the holder keeps its share, and comes again when it has memory
		return err
	}
	pq.do(func() {
		outranks := pq.state.Holds.Demand().Outranked > 0
		s.holder.Collected(max(0, len(s.found)-r.Gets), pq.cluster.Wall())
		if (len(s.found) == 0 || outranks) && pq.distributor != nil { // otherwise the holder comes again
			pq.distributor.Unpark()
		}
	})
	pq.cluster.Counters.Received.Add(int64(len(s.found)))
	return err
}
