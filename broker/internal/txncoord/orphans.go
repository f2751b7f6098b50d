package txncoord

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	sweepEvery = 5 * time.Second
	// askEvery is how often coordinators are asked about a long transaction if nothing is known to be lost. Each
	// answer costs a fence check.
	askEvery = time.Minute
)

// orphanSweep ends the transactions that are open on this broker's partitions although no coordinator will send a
// marker, because a loss took that marker or the coordinator's record (rule 61).
//
// A transaction opens only after its partition is durably added or reserved, and completes only after its markers are
// durable. So if no
// coordinator has it after it was seen open, it is an orphan or has ended meanwhile, and then the sweep's marker is a
// duplicate.
//
// Without the sweep, such a transaction would hold back the partition's last stable offset for ever. The task
// "broker.txn.orphans" runs it and owns seen; other tasks read only stuck.
type orphanSweep struct {
	c     *Coordinator
	seen  map[markerWrite]sighting // by the marker that would abort the transaction
	stuck atomic.Pointer[Stuck]    // the transactions about which some coordinator has long failed to answer
}

// sighting is what the sweep remembers of an open transaction from one pass to the next.
type sighting struct {
	askedAt  host.Time // when it was first seen, or a coordinator last claimed it
	failedAt host.Time // since when the questions have gone unanswered; 0 if the last one was answered
	pending  bool      // a coordinator had it when it last answered
}

// run sweeps until sc ends.
func (o *orphanSweep) run(sc *host.Scope) error {
	for o.c.h.Sleep(sc, sweepEvery) == nil {
		var stuck Stuck
		for suspects := range slices.Chunk(o.findSuspects(), markerBatchMax) {
			fates, err := o.ask(sc, suspects)
			for i, w := range suspects {
				if err == nil || fates[i] == txn.Pending {
					o.settle(sc, w, fates[i])
				} else if o.noteFailure(w) >= stuckAfter {
					stuck.addf("the transaction of producer %d on %s has no reachable coordinator", w.marker.ProducerID,
						o.c.describe(w.target))
				}
			}
		}
		o.stuck.Store(&stuck)
	}
	return nil
}

// noteFailure returns for how long the questions about a transaction have failed.
func (o *orphanSweep) noteFailure(w markerWrite) time.Duration {
	s, now := o.seen[w], o.c.h.Now()
	s.failedAt = cmp.Or(s.failedAt, now)
	o.seen[w] = s
	return now.Sub(s.failedAt)
}

// findSuspects returns the open transactions about which it is time to ask.
func (o *orphanSweep) findSuspects() (suspects []markerWrite) {
	now, seen := o.c.h.Now(), map[markerWrite]sighting{}
	replicas := o.c.Partitions.Transacting()
	if t := o.c.Topics.ByName(replica.OffsetsTopic); t != nil {
		replicas = t.Replicas(replicas)
	}
	for _, r := range replicas {
		p := participantOf(o.c.Topics.ByID(r.TopicID()), r.Index)
		if p == nil {
			continue
		}
		for _, open := range p.OpenTransactions() {
			w := markerWrite{txn.Partition{Topic: r.TopicID(), Index: r.Index}, open.Abort}
			s, known := o.seen[w]
			if !known {
				s = sighting{askedAt: now}
			}
			seen[w] = s
			// Ask when the routine question is due. Unless a coordinator has claimed the transaction, ask earlier if the
			// partition has it in doubt, or if it has been open for a whole pass after a known loss.
			isDue := longtimer.TxnOrphans.Passed(o.c.h, now.Sub(s.askedAt), askEvery)
			if isDue || !s.pending && (open.InDoubt || known && o.followsLoss(w)) {
				suspects = append(suspects, w)
			}
		}
	}
	o.seen = seen
	return suspects
}

// followsLoss reports whether records of a transaction's partition or coordinator are known to be lost.
func (o *orphanSweep) followsLoss(w markerWrite) bool {
	c, lost := o.c, false
	c.Member.Meta.Read(func(s *metadata.State) { lost = w.marker.ProducerID < s.RestoredProducerIDs() })
	if log := c.router.Topic(); log != nil {
		for n := range log.Partitions {
			lost = lost || len(c.Topics.Gaps(log.ID, int32(n))) > 0 || c.Topics.LostState(log.ID, int32(n))
		}
	}
	lost = lost || c.Topics.LostState(w.target.Topic, w.target.Index)
	return lost || len(c.Topics.Gaps(w.target.Topic, w.target.Index)) > 0
}

// ask asks every partition of the transaction log, because a participant does not know transactional ids. After an
// error, only txn.Pending is certain.
func (o *orphanSweep) ask(sc *host.Scope, suspects []markerWrite) (fates []txn.Fate, failure error) {
	c := o.c
	fates = make([]txn.Fate, len(suspects))
	if c.router.Topic() == nil {
		failure = c.Topics.CatchUp(sc)
	}
	log := c.router.Topic()
	if log == nil {
		return fates, failure
	}
	for n := range log.Partitions {
		request := be.AppendUint32(nil, uint32(n))
		for _, w := range suspects {
			request = w.appendTo(request)
		}
		until := c.h.Now().Add(markerCallMax)
		response, err := c.Member.Call(sc, callsite.TxnOrphans, until, log.Partitions[n].Leader, o.endpoint(), request)
		if err != nil || len(response) != len(fates) || slices.Max(response) > byte(txn.Committed) {
			failure = cmp.Or(err, peer.ErrMalformed)
			continue
		}
		for i, fate := range response {
			fates[i] = max(fates[i], txn.Fate(fate))
		}
	}
	return fates, failure
}

// settle writes the marker of an orphan. If that fails, the next sweep finds the transaction again.
func (o *orphanSweep) settle(sc *host.Scope, w markerWrite, fate txn.Fate) {
	c := o.c
	if fate == txn.Pending {
		o.seen[w] = sighting{askedAt: c.h.Now(), pending: true}
		return
	}
	p := participantOf(c.Topics.ByID(w.target.Topic), w.target.Index)
	if p == nil || !slices.ContainsFunc(p.OpenTransactions(), func(t replica.OpenTransaction) bool {
		return t.Abort == w.marker
	}) {
		return
	}
	w.marker.Commit = fate == txn.Committed
	c.h.Log().Warn("ending a transaction whose marker or coordinator record was lost; it may be partial",
		"producer", w.marker.ProducerID, "partition", c.describe(w.target), "commit", w.marker.Commit)
	p.WriteMarker(sc, c.h.Now().Add(markerWriteMax), w.marker, func(error) {})
}

func (o *orphanSweep) endpoint() rpc.Endpoint {
	return rpc.Endpoint{
		Method: methodFates, Name: "broker.txn.fates", Handler: o.serve, RequestMax: 4 + markerBatchMax*markerBytes,
	}
}

// serve responds with one txn.Fate for each transaction, as one partition of the transaction log knows it.
func (o *orphanSweep) serve(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	if err := o.c.Storage.CheckReady(); err != nil {
		return nil, err
	}
	if len(request) < 4 {
		return nil, peer.ErrMalformed
	}
	writes, err := decodeMarkerWrites(request[4:])
	if err != nil {
		return nil, err
	}
	parts := o.c.router.Open()
	i := slices.IndexFunc(parts, func(p *logPart) bool { return p.replica.Index == int32(be.Uint32(request)) })
	if i < 0 {
		return nil, coordinator.ErrNotAvailable
	}
	list := make([]txn.OpenOn, len(writes))
	for k, w := range writes {
		list[k] = txn.OpenOn{Partition: w.target, ProducerID: w.marker.ProducerID, Ordinal: w.marker.Ordinal}
	}
	var response []byte
	_, err = parts[i].attempt(sc, callsite.TxnJudgeOrphan, "", func(m *txn.Machine) error {
		for _, fate := range m.Fates(list) {
			response = append(response, byte(fate))
		}
		return nil
	})
	return response, err
}
