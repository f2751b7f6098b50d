package leader

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
)

// This file is the leader's side of the protocol with holders. A holder is a broker that holds messages of a partition
// for its connected consumers, without a lease. It calls the leader with syncs. A sync carries settlements
// (acknowledgements, releases and rejections) and credit (how many messages the consumers can take), and the reply
// brings messages. A report is a sync that lists everything the holder has. A holder sends one at first, after a failed
// sync, and to a new leader.

// sync applies a holder's settlements, notes its credit, and returns the messages that it may hold (rules 91 to 93).
func (c *leaderCall) sync(sc *host.Scope, op queuerpc.Sync) (out queuerpc.SyncReply, _ error) {
	r := op.Hold
	s := c.newSearch(queue.Hold, queuerpc.Receive{Size: op.Size})
	// Only a live broker may register. So if a registered holder's broker is not live, it has ended, and is not merely too
	// new for this broker's metadata.
	if r.Report && c.cluster.EpochHasEnded(r.Holder) {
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
	if r.Report { // the holder's broker may have been fenced since the check above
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
	// Any outcome but Accept may leave a dead letter, or put a message back at the head of the queue.
	returned := func(s queue.Settlement) bool { return s.Outcome != queue.Accept }
	if slices.ContainsFunc(r.Settlements, returned) {
		pq.scheduleDeadLetters(s.policy, 0)
	}
	if len(s.found) > 0 || slices.ContainsFunc(r.Settlements, returned) {
		pq.scheduleNewHead(s.policy)
	}
	if !c.cluster.Storage.CanServeReads() {
		return out, replica.ErrNotLeader // the holder's next report frees the messages that it has not received
	}
	if len(s.found) > 0 || errors.Is(err, errSlow) {
		return out, nil
	}
	return out, err
}

// intactBelow returns the offset below which the log still has the records that the holder has seen. If recovery has
// dropped the log's tail, a later leader epoch has given those offsets to other records (rule 77).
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

// applySync applies a sync to the state, and fills in out. If the holder may be given records, it sets s.holder. intact
// is the result of intactBelow, and end is the log's end. pq.mu is held.
func (pq *partitionQueue) applySync(r *queuerpc.HoldRequest, s *search, intact, end int64, out *queuerpc.HoldResponse) {
	holds := &pq.state.Holds
	wasKnown := holds.Known()
	isNew := holds.Find(r.Holder) == nil
	// The records that have arrived so far are judged by the room that consumers had before this sync.
	if wasKnown {
		pq.state.Reserve(end, pq.wall())
	}
	out.StateEpoch = pq.writer.StateEpoch()
	out.Stored = pq.writes.stored
	switch {
	case r.StateEpoch != out.StateEpoch: // the state was loaded since the holder's last sync
		out.Verdict = queue.ReportNeeded
	case r.End() > intact: // the holder names records that the log has lost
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
	h.Ask(r.Demand, pq.wall())
	if holds.Known() {
		pq.state.Reserve(end, pq.wall())
	}
	// A holder gets records only once its registration is durable, because the next leader must know to wait for its
	// report. It is woken when that write is stored.
	if h.Registration > pq.writes.stored {
		h.Awaited = h.Registration
	} else if holds.Known() {
		s.holder = h
		s.sequence = r.Sequence
	}
	// Other tasks must look again after a report, after a settlement that may make a record deliverable (an acceptance
	// does so only in a FIFO queue or at a limit), and if another holder has credit.
	frees := func(x queue.Settlement) bool { return x.Outcome != queue.Accept || s.FIFO || pq.limited }
	if r.Report || slices.ContainsFunc(r.Settlements, frees) || holds.Demand().Holders > min(r.Demand.Credit, 1) {
		pq.announce()
	}
	if !wasKnown && holds.Known() { // this was the last missing report, so deliveries can begin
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
	// A client waits for these settlements, so their write begins without the delay.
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

// collect fills s with the records for a holder: its share, or as many as it has credit for if no other holder waits.
// It adds one for each of the request's gets, which fetch a single message without a consumer.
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
		pq.do(func() { share = s.holder.Allocated() })
		// The holder has waited for the memory of a large message. Its share may have lapsed meanwhile, as may that of the
		// next holder, so it gets at least that message.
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
		s.holder.Collected(max(0, len(s.found)-r.Gets), pq.wall())
		// A holder that got messages syncs again by itself. The distributor is needed only if it got none, or if consumers of
		// a lower priority are waiting.
		if (len(s.found) == 0 || outranks) && pq.distributor != nil {
			pq.distributor.Unpark()
		}
	})
	pq.cluster.Counters.Received.Add(int64(len(s.found)))
	return err
}
