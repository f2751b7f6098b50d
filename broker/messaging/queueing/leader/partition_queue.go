package leader

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/delivery"
	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/cluster"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
)

// partitionQueueBytes estimates the heap of a partition queue that holds nothing.
const partitionQueueBytes = 1024

// Why a partition queue has ended, or a request has given up on it. The caller tries again after each.
var (
	errUnloaded = replica.Explain(forward.ErrUnavailable, "the queue was unloaded")
	errSlow     = replica.Explain(replica.ErrTimeout, "the queue's state or its messages are still loading")
)

// partitionQueue is one group's delivery state for one partition: which messages are leased, held, delayed or finished.
// It adds loading, locking and storing to a queue.Dispatcher, which does no I/O. Request tasks, maintenance and its
// distributor all use it.
//
// It is first loading (state is nil), then serving, and finally ended (err is set), and it never goes back. The load
// fences all earlier writers of the same state, and a reply about a lease waits for a write. So a leader that was
// replaced cannot confirm a lease or a deletion that its successor does not know. After a failed write the memory may
// be ahead of the store, so the partition queue ends, and the next request loads a new one.
type partitionQueue struct {
	queueKey
	leader  *Leader
	cluster *cluster.Client
	memory  clientmem.Share // the queue's share of the broker's memory

	hasHadClient atomic.Bool // of a FIFO queue; see partitionQueueOf

	scanning host.Semaphore // held for a queue.Scan; guards windows
	windows  windows

	mu         host.Mutex // guards the fields below
	changed    host.Cond
	state      *queue.Dispatcher // nil until it is loaded
	writer     *delivery.QueueWriter
	err        error // why it has ended
	writes     stateWrites
	clock      queueClock
	moveFailed bool          // the latest move has failed
	limited    bool          // the latest scan has met a queue.Limit
	watchers   []host.Parker // the long polls that wait
	usedAt     host.Time     // 0 if only maintenance has used it
	cached     int           // bytes in the windows
	charged    int           // the bytes that it has added to memory

	// While it has holders (distributor.go):
	distributor host.Parker      // wakes the distributor's task; nil unless that runs
	match       queuedef.Matcher // the group's filter, from the latest sync
	commitAt    host.Time        // when to write the holders' settlements; 0 if none waits
	seenEnd     int64            // the log's end when noteArrivals last looked
	arrivals    []arrival
}

func newPartitionQueue(l *Leader, key queueKey, used bool, holders []queue.Holder) *partitionQueue {
	pq := &partitionQueue{leader: l, cluster: l.cluster, queueKey: key, memory: key.partition.PartOf(l.memory)}
	pq.scanning.Init(l.cluster.Host, 1)
	pq.mu.Init(l.cluster.Host)
	pq.changed.Init(l.cluster.Host, &pq.mu)
	pq.touch(used)
	l.cluster.Go("broker.queue.state", func(sc *host.Scope) {
		if err := pq.load(sc, holders); err != nil {
			pq.fail(cluster.Translate(err))
		}
	})
	return pq
}

func (pq *partitionQueue) address() forward.Partition {
	return forward.Partition{Topic: pq.partition.TopicID(), Index: pq.partition.Index}
}

// touch notes a use by a client if used is set, and reports whether pq has not ended.
func (pq *partitionQueue) touch(used bool) bool {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	if used {
		pq.usedAt = max(1, pq.cluster.Now())
	}
	return pq.err == nil
}

// end makes every present and later request fail with err. pq.mu is held.
func (pq *partitionQueue) end(err error) {
	if pq.err == nil {
		pq.err = err
	}
	pq.reviewOperation()
	pq.announce()
}

// announce wakes every task that waits for pq to change. Call it after each change that is not a scan. pq.mu is held.
func (pq *partitionQueue) announce() {
	pq.changed.Broadcast()
	pq.wakeWatchers()
}

// wakeWatchers makes the distributor and the long polls look for messages again. pq.mu is held.
func (pq *partitionQueue) wakeWatchers() {
	pq.charge()
	if pq.distributor != nil {
		pq.distributor.Unpark()
	}
	for _, w := range pq.watchers {
		w.Unpark()
	}
}

// charge brings the broker's account and counters up to date. pq.mu is held.
func (pq *partitionQueue) charge() {
	bytes := 0
	if pq.err == nil && pq.state != nil {
		bytes = partitionQueueBytes + pq.cached + pq.state.Memory()
		pq.countRemovals()
	}
	pq.memory.Add(int64(bytes - pq.charged))
	pq.charged = bytes
}

// watch unparks parker whenever a record may have become deliverable, until stop is called.
func (pq *partitionQueue) watch(parker host.Parker) (stop func()) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	pq.watchers = append(pq.watchers, parker)
	return func() {
		pq.mu.Lock()
		defer pq.mu.Unlock()
		i := slices.Index(pq.watchers, parker)
		pq.watchers = slices.Delete(pq.watchers, i, i+1)
	}
}

// load reads the stored state, which fences its earlier writers, and makes pq serve. It registers holders in the same
// write.
func (pq *partitionQueue) load(sc *host.Scope, holders []queue.Holder) error {
	p := pq.partition
	_, endBefore, _ := p.Bounds() // the next call repeats its error
	group := delivery.QueueGroup{Topic: p.TopicID(), Name: pq.group}
	writer, ledger, err := pq.cluster.State.Load(sc, group, p, holders...)
	if err != nil {
		return err
	}
	// The state names other holders. An earlier leader may have learnt of their brokers, or of their end, before this
	// broker has, so the metadata must be current before it decides which holders have ended.
	if len(ledger.Holders) > len(holders) {
		if err := pq.cluster.CatchUp(sc); err != nil {
			return err
		}
	}
	_, end, err := p.Bounds()
	if err != nil {
		return err
	}
	ended := slices.DeleteFunc(slices.Clone(ledger.Holders),
		func(h queue.Holder) bool { return !pq.cluster.EpochHasEnded(h) })
	d := queue.NewDispatcher(ledger)
	pq.mu.Lock()
	defer pq.mu.Unlock()
	pq.writer = writer
	pq.state = d
	now := pq.adoptClock(ledger.Written)
	// No holder has room yet, so this reserves nothing. It marks the records below endBefore as old, so that only later
	// ones are reserved for consumers once the holders have reported.
	d.Reserve(endBefore, now)
	pq.writes.storedFloor = d.Floor()
	pq.seenEnd = endBefore
	for _, h := range ended {
		pq.evict(h, end)
	}
	if len(d.Holders) > 0 {
		pq.startDistributor()
		pq.cluster.Wakeups.Send(d.Holders...)
	}
	pq.announce()
	return nil
}

// do calls change under the mutex, unless pq is loading or has ended.
func (pq *partitionQueue) do(change func()) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	if pq.state != nil && pq.err == nil {
		change()
	}
}

func (pq *partitionQueue) fail(err error) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	pq.end(err)
}

// awaitServing is awaitLoaded, and also waits until it is known which records are held (rule 92). pq.mu is held.
func (pq *partitionQueue) awaitServing(sc *host.Scope, until host.Time) error {
	for pq.err == nil && (pq.state == nil || !pq.state.Holds.Known()) {
		if pq.changed.Wait(sc, until) != nil {
			return errSlow
		}
	}
	return pq.err
}

// awaitLoaded returns nil if pq.state can be used. pq.mu is held.
func (pq *partitionQueue) awaitLoaded(sc *host.Scope, until host.Time) error {
	for pq.state == nil && pq.err == nil {
		if pq.changed.Wait(sc, until) != nil {
			return errSlow
		}
	}
	return pq.err
}

// modify changes the state of a loaded partition queue, and returns when that is durable.
func (pq *partitionQueue) modify(sc *host.Scope, change func(d *queue.Dispatcher, now int64)) error {
	write, err := pq.apply(sc, change)
	if err != nil {
		return err
	}
	return pq.awaitStored(sc, write)
}

// apply is modify without the wait for the write. It returns the write's number, for awaitStored.
func (pq *partitionQueue) apply(sc *host.Scope, change func(d *queue.Dispatcher, now int64)) (write uint64, _ error) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	if err := pq.awaitServing(sc, 0); err != nil {
		return 0, err
	}
	change(pq.state, pq.wall())
	pq.wakeWatchers()
	return pq.commitLocked(), nil
}

// settle applies acknowledgements. It waits for a write even to refuse one, because a leader that was replaced does not
// know the latest deliveries, and only a write reveals that.
func (pq *partitionQueue) settle(sc *host.Scope, p *policy, acks []queuedef.Ack) ([]queuerpc.Verdict, error) {
	verdicts := make([]queuerpc.Verdict, len(acks))
	hidden := false // some acknowledgement is not an acceptance
	pq.awaitMovesOf(sc, acks)
	err := pq.modify(sc, func(d *queue.Dispatcher, now int64) {
		for i, a := range acks {
			var err error
			switch {
			case a.Return:
				hidden = true
				d.Return(a.Offset, a.Count)
			case a.Reject:
				hidden = true
				err = d.Reject(a.Offset, a.Count, p.KeepsRejected(), now)
			case a.Accept:
				err = d.Accept(a.Offset, a.Count, p.Rules, now)
			default:
				hidden = true
				err = d.Hide(a.Offset, a.Count, queuedef.AtLeastMs(a.Hide), p.Rules, now)
			}
			switch {
			case errors.Is(err, queue.ErrReceipt):
				verdicts[i] = queuerpc.BadReceipt
			case err != nil:
				verdicts[i] = queuerpc.NotInFlight
			}
		}
	})
	if hidden || p.FIFO { // in a FIFO queue, an acceptance also frees the next message of its key
		pq.scheduleDeadLetters(p, 0)
		pq.scheduleNewHead(p)
	}
	return verdicts, err
}

// reset moves a group to an offset.
func (pq *partitionQueue) reset(sc *host.Scope, offset int64) error {
	_, end, err := pq.partition.Bounds()
	if err != nil {
		return err
	}
	if err := pq.beginScan(sc, pq.cluster.Now().Add(queuerpc.SearchTimeout)); err != nil {
		return err
	}
	defer pq.scanning.Release(1)
	return pq.modify(sc, func(d *queue.Dispatcher, _ int64) { d.Reset(min(offset, end)) })
}

// giveBack undoes deliveries that will not reach their client.
func (pq *partitionQueue) giveBack(deliveries []queuedef.Delivery) {
	// The partition queue is loaded, so this does not wait. If it has ended, the leases run out.
	_, _ = pq.apply(nil, func(d *queue.Dispatcher, _ int64) {
		for i := range deliveries {
			if r := deliveries[i].Receipt; r.Partition == pq.partition.Index {
				d.Return(r.Offset, r.Count)
			}
		}
	})
}

// awaitMoves waits until no record is moving, or until a time. It reports whether it has waited for any move.
func (pq *partitionQueue) awaitMoves(sc *host.Scope, until host.Time) (waited bool) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	for pq.err == nil && pq.state != nil && pq.state.Moving() > 0 && pq.changed.Wait(sc, until) == nil {
		waited = true
	}
	return waited
}

// awaitMovesOf waits briefly for the moves of the messages that acks accept. Once a move has ended, an acceptance
// succeeds without effect, as clients expect of a late one, whereas during the move it is refused.
func (pq *partitionQueue) awaitMovesOf(sc *host.Scope, acks []queuedef.Ack) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	moving := func(a queuedef.Ack) bool { return a.Accept && pq.state.IsMoving(a.Offset) }
	until := pq.cluster.Now().Add(queuerpc.SearchTimeout)
	for pq.err == nil && pq.state != nil && slices.ContainsFunc(acks, moving) {
		if pq.changed.Wait(sc, until) != nil {
			return
		}
	}
}

func (pq *partitionQueue) noteStall(why string) {
	if t := pq.cluster.Topics.ByID(pq.partition.TopicID()); t != nil {
		pq.cluster.NoteStall(cmp.Or(queuedef.DeclaredOf(t).Name, t.Name), why)
	}
}
