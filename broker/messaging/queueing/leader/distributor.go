package leader

import (
	"cmp"
	"math"
	"sort"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/broker/messaging/queueing/queuerpc"
	"github.com/weirmq/weir/internal/host"
)

const (
	// settlementDelay is how long the write of a settlement may wait if no client waits for it, so that more can share
	// that write.
	settlementDelay = 100 * time.Millisecond
	// reportPatience is how long a holder may take to report its messages to a new leader before that counts as a stall. A
	// dead broker is fenced by then.
	reportPatience = 30 * time.Second
	// distributorRetry spaces the rounds of a distributor after a failure.
	distributorRetry = 250 * time.Millisecond
	// arrivalsMax is for how many of the latest appends a partition queue remembers the time of arrival.
	arrivalsMax = 64
)

// arrival is when the records of a range became deliverable, in Unix milliseconds.
type arrival struct {
	queue.Range
	at int64
}

// noteArrivals records that the records up to end are deliverable from now on, which is when their TTL starts. It does
// so only while a distributor runs, because nothing else looks at the log often enough. pq.mu is held.
func (pq *partitionQueue) noteArrivals(end int64) {
	if pq.distributor != nil && end > pq.seenEnd {
		pq.arrivals = pq.arrivals[max(0, len(pq.arrivals)+1-arrivalsMax):]
		pq.arrivals = append(pq.arrivals, arrival{queue.Range{Start: pq.seenEnd, End: end}, pq.wall()})
	}
	pq.seenEnd = max(pq.seenEnd, end)
}

// arrivalOf returns when the record at an offset became deliverable, or 0 if that is unknown. pq.mu is held.
func (pq *partitionQueue) arrivalOf(offset int64) int64 {
	i := sort.Search(len(pq.arrivals), func(i int) bool { return pq.arrivals[i].End > offset })
	if i == len(pq.arrivals) || pq.arrivals[i].Start > offset {
		return 0
	}
	return pq.arrivals[i].at
}

// distribute counts the deliverable records, divides them into shares for the holders, and wakes the holders that have
// got a new share. It returns queue.Scan.WakeAt.
func (pq *partitionQueue) distribute(sc *host.Scope, p *policy) (wakeAt int64, _ error) {
	demand := pq.demand()
	if demand.Credit == demand.Allocated { // no holder has credit beyond its share
		return 0, nil
	}
	s := &search{policy: p, mode: queue.Look, max: 1, maxBytes: math.MaxInt, counts: true}
	s.until = pq.cluster.Now().Add(queuerpc.SearchTimeout)
	// A single holder only needs to learn that there is a record. Several need a count, to divide it fairly.
	if demand.Holders > 1 {
		s.max = min(demand.Credit, queuedef.BatchMax)
	}
	err := pq.scan(sc, s)
	pq.do(func() { pq.cluster.Wakeups.Send(pq.state.Holds.Allocate(s.available, pq.cluster.Now())...) })
	return s.wakeAt, err
}

// startDistributor starts the distributor's task, unless it runs. pq.mu is held.
func (pq *partitionQueue) startDistributor() {
	if pq.distributor == nil {
		parker := pq.cluster.Host.Parker()
		pq.distributor = parker
		pq.cluster.Go("broker.queue.distribute", func(sc *host.Scope) { distributor{pq}.run(sc, parker) })
		pq.cluster.Wakeups.WatchBrokers()
	}
}

// distributor is the task that shares the messages of a partition queue among its holders, which are the brokers whose
// consumers read it. It runs from the first holder's registration until the last has left. In each round it reserves a
// share for each holder with credit and wakes that holder, which then collects its share with a sync. Without shares,
// the holder that responds first would get every message. A share that is not collected in time goes to the others, so
// a silent broker cannot keep messages back.
type distributor struct{ queue *partitionQueue }

// run performs rounds until no holder is left. If the partition queue ends first, it wakes the holders, so that they
// report to its successor.
func (d distributor) run(sc *host.Scope, parker host.Parker) {
	pq := d.queue
	stopWatch := pq.partition.Watch(parker)
	selective := false // the watch is a Selector's, which may ignore the records that the group's filter rejects
	defer func() { stopWatch() }()
	pq.evictWhere(pq.cluster.EpochHasEnded) // the broker's watch for ended brokers skips a queue that is loading
	for began := pq.cluster.Now(); sc.Err() == nil; {
		_, end, err := pq.partition.Bounds()
		t := pq.cluster.Topics.ByID(pq.partition.TopicID())
		if err != nil || t == nil {
			pq.fail(errUnloaded)
		}
		match, known, more := d.beginRound(end)
		if !more {
			return
		}
		if selector, selects := match.(queuedef.Selector); selects && !selective {
			stopWatch()
			stopWatch = selector.Watch(pq.partition, parker)
			selective = true
		}
		pause := queuerpc.SyncEvery
		if known {
			pause = d.distributeRound(sc, t, match)
		} else if pq.cluster.Now().Sub(began) >= reportPatience {
			pq.noteStall("waits for a broker to report the messages that its consumers hold")
		}
		// Records that the filter rejects may wake nobody. A round each minute passes them before retention deletes them.
		if selective {
			pause = min(cmp.Or(pause, time.Minute), time.Minute)
		}
		_ = parker.Park(sc, d.nextRound(pause)) // the loop tests every reason
	}
}

// beginRound takes back uncollected shares, and starts the write of the settlements that are due. It returns the
// group's filter. known says that every holder has reported what it holds. If more is false, the distributor must end.
func (d distributor) beginRound(logEnd int64) (_ queuedef.Matcher, known, more bool) {
	pq := d.queue
	pq.mu.Lock()
	defer pq.mu.Unlock()
	if pq.err != nil || len(pq.state.Holders) == 0 {
		pq.cluster.Wakeups.Send(pq.state.Holders...)
		pq.distributor = nil
		pq.arrivals = nil
		return nil, false, false
	}
	now := pq.cluster.Now()
	pq.noteArrivals(logEnd)
	pq.state.Holds.Withdraw(now.Add(-queuerpc.CollectTimeout))
	pq.state.Holds.Lapse(pq.wall() - queuerpc.CollectTimeout.Milliseconds())
	if pq.commitAt != 0 && now >= pq.commitAt {
		pq.commitAt = 0
		pq.commitLocked()
	}
	return pq.match, pq.state.Holds.Known(), true
}

// distributeRound shares out what is deliverable now. It returns the longest pause before the next round: until a delay
// or a lease ends, or until the retry after a failure. 0 means that time alone changes nothing.
func (d distributor) distributeRound(sc *host.Scope, t *replica.Topic, match queuedef.Matcher) time.Duration {
	pq := d.queue
	p := pq.leader.searchPolicyFor(t, pq.group)
	p.match = match
	switch wakeAt, err := pq.distribute(sc, p); {
	case err != nil:
		return distributorRetry
	case wakeAt != 0:
		return pq.leader.timeTo(wakeAt)
	}
	return 0
}

// nextRound returns when the next round must begin even if nothing wakes the distributor, or 0 for never. That is after
// pause (0 for none), or when the write of the settlements is due, whichever is first.
func (d distributor) nextRound(pause time.Duration) (at host.Time) {
	pq := d.queue
	pq.do(func() {
		// beginRound must run in time to take back an uncollected share, or the room of a holder that sends no credit.
		if demand := pq.state.Holds.Demand(); demand.Allocated > 0 || demand.Credit == 0 && demand.Room > 0 {
			pause = min(cmp.Or(pause, queuerpc.CollectTimeout), queuerpc.CollectTimeout)
		}
		at = pq.commitAt
	})
	if pause == 0 {
		return at
	}
	next := pq.cluster.Now().Add(pause)
	return min(next, cmp.Or(at, next))
}
