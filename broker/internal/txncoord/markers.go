package txncoord

import (
	"errors"
	"maps"
	"slices"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/internal/window"
)

const (
	markerBatchMax = 1024 // markers in one request
	// markerCallsMax bounds the requests in flight to one broker. At the limit, further markers are batched, and wait for
	// an earlier request's WAL write as well as for their own. So the limit is sized for the transactions that end during
	// one write of an object WAL. Together with enrollCallsMax it leaves room on the connection for other calls.
	markerCallsMax = 128
	markerCallMax  = 2 * time.Second
	// markerWriteMax bounds the receiver's wait for its writes. It is shorter than markerCallMax, so that one slow
	// partition does not fail the rest of its batch.
	markerWriteMax = markerCallMax - 500*time.Millisecond
	retryMin       = 10 * time.Millisecond
	retryMax       = 500 * time.Millisecond
	// warnAfter is the number of failed attempts after which a warning is logged. They take some 30 s.
	warnAfter = 64
	// noBroker queues the markers whose partition has no known leader.
	noBroker = -1
)

// delivery is the second phase of one transaction: writing its commit or abort marker to each of its partitions. The
// sender's tasks work on it concurrently, and the one that brings remaining to zero completes the transaction.
type delivery struct {
	part      *logPart
	id        string
	marker    partition.Marker
	earlier   *txn.Entry // the previous transaction, if its markers may be outstanding; read only
	began     host.Time
	remaining atomic.Int32                  // partitions without the marker
	failed    atomic.Pointer[txn.Partition] // the last one that did not take it
	warned    atomic.Bool
}

// markerJob is a delivery's marker for one partition.
type markerJob struct {
	*delivery
	target    txn.Partition
	isEarlier bool // it first delivers the previous transaction's marker, which this one's must not overtake (rule 121)
	inDoubt   bool // the partition lost offsets and refused the commit marker, so it is sent an abort
	failures  int
	retryAt   host.Time
}

// due returns the marker that the partition is to get next.
func (j *markerJob) due() partition.Marker {
	m := j.marker
	if j.isEarlier {
		m = j.earlier.Marker(j.marker.CoordinatorEpoch)
	}
	m.Commit = m.Commit && !j.inDoubt
	return m
}

// brokerQueue holds the markers for one broker.
type brokerQueue struct {
	jobs  []markerJob
	tasks int
}

// markerSender writes transaction markers to the leaders of their partitions, for all of this broker's coordinators. It
// retries a marker until it is durable, the partition has fenced it, its topic is deleted, or its coordinator has
// stopped. A marker that was simply dropped would leave its transaction open, and block read_committed consumers.
//
// Coordinators call send under their own mutex, so it only queues. The task "broker.txn.route" looks up each marker's
// leader, again for every retry, and adds it to that broker's queue. Short-lived tasks send each queue in batches, so a
// slow broker delays only its own markers. mu is never held during a call, nor while a coordinator's mutex is taken.
type markerSender struct {
	Deps
	h host.Host

	mu       host.Mutex // guards the fields below
	wake     host.Cond
	incoming []markerJob
	retries  []markerJob
	retryAt  host.Time // the earliest of retries; 0 if there are none
	queues   map[int32]*brokerQueue
}

func newMarkerSender(deps Deps) *markerSender {
	s := &markerSender{Deps: deps, h: deps.Supervisor.Host, queues: map[int32]*brokerQueue{}}
	s.mu.Init(s.h)
	s.wake.Init(s.h, &s.mu)
	return s
}

// send begins a delivery. It does not block.
func (s *markerSender) send(d *delivery, targets []txn.Partition) {
	d.remaining.Store(int32(len(targets)))
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, target := range targets {
		isEarlier := d.earlier != nil && d.earlier.Has(target)
		s.incoming = append(s.incoming, markerJob{delivery: d, target: target, isEarlier: isEarlier})
	}
	s.wake.Broadcast()
}

// run routes markers to the leaders of their partitions, until sc ends.
func (s *markerSender) run(sc *host.Scope) error {
	for {
		jobs, err := s.awaitDue(sc)
		if err != nil {
			return nil
		}
		s.Supervisor.InjectDelay(sc, "broker.txn.markers.late")
		jobs = slices.DeleteFunc(jobs, func(j markerJob) bool { return j.part.stopped.Load() })
		leaders := make([]int32, len(jobs))
		for i, j := range jobs {
			leaders[i] = noBroker
			if t := s.Topics.ByID(j.target.Topic); t != nil && !t.Deleting && t.Has(j.target.Index) {
				leaders[i] = t.Partitions[j.target.Index].Leader
			}
		}
		s.enqueue(sc, jobs, leaders)
	}
}

// awaitDue returns the markers that are new or due for a retry.
func (s *markerSender) awaitDue(sc *host.Scope) (jobs []markerJob, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.incoming) == 0 && (s.retryAt == 0 || s.h.Now() < s.retryAt) {
		if err := s.wake.Wait(sc, s.retryAt); err != nil && (sc.Err() != nil || !errors.Is(err, host.ErrTimeout)) {
			return nil, err
		}
	}
	jobs, s.incoming = s.incoming, nil
	if now := s.h.Now(); s.retryAt != 0 && s.retryAt <= now {
		waiting := s.retries
		s.retries, s.retryAt = nil, 0
		for _, j := range waiting {
			if j.retryAt <= now.Add(retryMin/2) { // early rather than in a batch of its own
				jobs = append(jobs, j)
			} else {
				s.postpone(j)
			}
		}
	}
	return jobs, sc.Err()
}

// postpone keeps a job until its retryAt; s.mu is held.
func (s *markerSender) postpone(j markerJob) {
	s.retries = append(s.retries, j)
	if s.retryAt == 0 || j.retryAt < s.retryAt {
		s.retryAt = j.retryAt
		s.wake.Broadcast()
	}
}

func (s *markerSender) enqueue(sc *host.Scope, jobs []markerJob, leaders []int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, broker := range leaders {
		if s.queues[broker] == nil {
			s.queues[broker] = &brokerQueue{}
		}
		q := s.queues[broker]
		// Start another task whenever this job begins a new batch.
		if len(q.jobs)%markerBatchMax == 0 && q.tasks < markerCallsMax {
			q.tasks++
			s.h.Go(sc, "broker.txn.send", func(sc *host.Scope) { s.drain(sc, broker, q) })
		}
		q.jobs = append(q.jobs, jobs[i])
	}
}

// drain sends batches to a broker until its queue is empty.
func (s *markerSender) drain(sc *host.Scope, broker int32, q *brokerQueue) {
	for batch := s.take(q); len(batch) > 0 && sc.Err() == nil; batch = s.take(q) {
		window.Enter(s.h, window.TxnMarkersDue)
		var errs []error
		if broker == noBroker {
			errs = s.skipDeleted(sc, batch)
		} else {
			errs = s.call(sc, broker, batch)
		}
		for i, j := range batch {
			if errs[i] == nil {
				window.Enter(s.h, window.TxnMarkerWritten)
			}
			s.settle(j, errs[i])
		}
	}
}

func (s *markerSender) take(q *brokerQueue) (batch []markerJob) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := min(len(q.jobs), markerBatchMax)
	batch, q.jobs = q.jobs[:n], q.jobs[n:]
	if n == 0 {
		q.jobs = nil
		q.tasks--
	}
	return batch
}

func (s *markerSender) call(sc *host.Scope, broker int32, batch []markerJob) (errs []error) {
	request := make([]byte, 0, len(batch)*markerBytes)
	for _, j := range batch {
		w := markerWrite{j.target, j.due()}
		request = w.appendTo(request)
	}
	response, err := s.Member.Call(sc, callsite.TxnMarker, s.h.Now().Add(markerCallMax), broker, s.endpoint(), request)
	if err == nil {
		errs, err = decodeOutcomes(response, len(batch))
	}
	if err != nil {
		return slices.Repeat([]error{err}, len(batch))
	}
	return errs
}

// skipDeleted handles markers without a known leader. A marker's result is nil, which counts as written, if its topic
// is deleted or a restore has dropped its partition. The others get an error and are retried. It refreshes metadata
// first, because another broker may have enrolled a topic that this one does not know yet. If the topic can be
// undeleted, the marker counts as written only once the metadata keeps it (rule 126).
func (s *markerSender) skipDeleted(sc *host.Scope, batch []markerJob) []error {
	errs := slices.Repeat([]error{replica.ErrNotLeader}, len(batch))
	if _, err := s.Member.SyncUntil(sc, s.h.Now().Add(markerCallMax)); err != nil {
		return errs
	}
	kept := map[uuid.UUID][]int{} // by topic, the positions in batch
	s.Member.Meta.Read(func(state *metadata.State) {
		for i, j := range batch {
			t, exists := state.StoredTopic(j.target.Topic)
			if !exists || t.Deleting && !t.Keep || int(j.target.Index) >= len(t.Streams) {
				errs[i] = nil
			} else if t.Deleting {
				kept[t.ID] = append(kept[t.ID], i)
			}
		}
	})
	for _, topic := range slices.SortedFunc(maps.Keys(kept), uuid.UUID.Compare) {
		cmd := &metadatapb.KeepMarkers{Id: topic[:]}
		for _, i := range kept[topic] {
			cmd.Markers = append(cmd.Markers, replica.KeptMarker(batch[i].target.Index, batch[i].due()))
		}
		err := s.keep(sc, cmd)
		for _, i := range kept[topic] {
			errs[i] = err
		}
	}
	return errs
}

// keep fails if the topic was undeleted meanwhile. The markers then go to the leaders of its partitions.
func (s *markerSender) keep(sc *host.Scope, cmd *metadatapb.KeepMarkers) error {
	sc, cancel := sc.Child(s.h.Now().Add(markerCallMax))
	defer cancel()
	_, err := session.Propose(sc, s.Member.Meta, "keep the markers of a deleted topic", metadata.NewCommand(cmd))
	return err
}

// settle handles the outcome of one marker: it schedules a retry, or completes the transaction after its last marker.
// It is safe for a fenced coordinator to complete it too, because that coordinator neither makes a record durable nor
// passes a check of its ownership, and its successor sends every marker again.
func (s *markerSender) settle(j markerJob, err error) {
	final := errors.Is(err, partition.ErrProducerEpoch) || errors.Is(err, partition.ErrCoordinatorFenced)
	j.failures++
	if (final || err != nil && j.failures == warnAfter) && !j.warned.Swap(true) {
		s.h.Log().Warn("failed to write a transaction marker", "transactional_id", j.id,
			"partition", j.part.c.describe(j.target), "retrying", !final, "error", err)
	}
	if errors.Is(err, partition.ErrTransaction) && !j.inDoubt { // a commit could expose an earlier, aborted transaction
		j.inDoubt = true
		s.h.Log().Warn("a committed transaction is partial: it is aborted on a partition that lost offsets",
			"transactional_id", j.id, "partition", j.part.c.describe(j.target))
	}
	if err != nil && !final {
		j.failed.Store(new(j.target))
		j.retryAt = s.h.Now().Add(backoff.Exponential{Min: retryMin, Max: retryMax}.Delay(j.failures))
		s.mu.Lock()
		defer s.mu.Unlock()
		s.postpone(j)
		return
	}
	if j.isEarlier {
		probe.Hit(probe.BrokerMarkersChained)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.incoming = append(s.incoming, markerJob{delivery: j.delivery, target: j.target})
		s.wake.Broadcast()
		return
	}
	// A marker that was counted twice would complete the transaction while another partition still has it open.
	remaining := j.remaining.Add(-1)
	if !invariant.Holds(remaining >= 0, invariant.TxnTransition) {
		invariant.Fail(invariant.TxnTransition, "transactional id %q: more markers were written than it has partitions", j.id)
	}
	if remaining == 0 {
		j.part.update(func() { j.part.complete(j.delivery) })
	}
}

func (s *markerSender) endpoint() rpc.Endpoint {
	return rpc.Endpoint{
		Method: methodWriteMarkers, Name: "broker.txn.markers", Handler: s.serve, RequestMax: markerBatchMax * markerBytes,
		Concurrency: 8 * markerCallsMax,
	}
}

// serve writes markers to this broker's partitions, and responds when each is durable or has failed.
func (s *markerSender) serve(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	if err := s.Storage.CheckReady(); err != nil {
		return nil, err
	}
	writes, err := decodeMarkerWrites(request)
	if err != nil {
		return nil, err
	}
	until := s.h.Now().Add(markerWriteMax)
	results := make([]host.Future[struct{}], len(writes))
	for i, w := range writes {
		results[i].Init(s.h)
		done := func(err error) { results[i].Complete(struct{}{}, err) }
		t := s.Topics.ByID(w.target.Topic)
		if t != nil {
			t.Wake(w.target.Index) // a transaction may enroll a dormant partition and write nothing; the marker is retried
		}
		if p := participantOf(t, w.target.Index); p != nil {
			p.WriteMarker(sc, until, w.marker, done)
		} else {
			done(coordinator.ErrNotAvailable)
		}
	}
	errs := make([]error, len(writes))
	for i := range results {
		_, errs[i] = results[i].Wait(sc, until)
	}
	return appendOutcomes(nil, errs), nil
}

// participantOf returns a partition that is open on this broker, or nil. t may be nil.
func participantOf(t *replica.Topic, n int32) (p replica.Participant) {
	if t != nil && t.Has(n) {
		if ref := &t.Partitions[n]; ref.Offline == "" && ref.Replica != nil && ref.Replica.IsOpen() {
			p, _ = ref.Replica.Machine.(replica.Participant)
		}
	}
	return p
}
