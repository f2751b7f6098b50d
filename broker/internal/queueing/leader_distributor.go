package queueing

import (
	"cmp"
	"math"
	"sort"
	"time"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

const (
	// settlementDelay lets the settlements that nobody waits for share a write.
	settlementDelay = 100 * time.Millisecond
	// reportPatience is after how long a missing report counts as a stall. A dead broker is fenced by then.
	reportPatience = 30 * time.Second
	// distributorRetry spaces the rounds of a distributor after a failure.
	distributorRetry = 250 * time.Millisecond
	// arrivalsMax is how many of the latest appends a partition queue knows the time of.
	arrivalsMax = 64
)

// arrival is when the records of a range became deliverable, in Unix milliseconds.
type arrival struct {
	queue.Range
	at int64
}

// noteArrivals follows a look at the end of the log. Only a distributor looks often enough for that to mean something.
// pq.mu is held.
func (pq *partitionQueue) noteArrivals(end int64) {
	if pq.distributor != nil && end > pq.seenEnd {
		pq.arrivals = pq.arrivals[max(0, len(pq.arrivals)+1-arrivalsMax):]
		pq.arrivals = append(pq.arrivals, arrival{queue.Range{Start: pq.seenEnd, End: end}, pq.cluster.wall()})
	}
	pq.seenEnd = max(pq.seenEnd, end)
}

// arrivalOf returns 0 if it is unknown. pq.mu is held.
func (pq *partitionQueue) arrivalOf(offset int64) int64 {
	i := sort.Search(len(pq.arrivals), func(i int) bool { return pq.arrivals[i].End > offset })
	if i == len(pq.arrivals) || pq.arrivals[i].Start > offset {
		return 0
	}
	return pq.arrivals[i].at
}

// distribute shares out the deliverable records, and calls their holders. It returns queue.Scan.WakeAt.
func (pq *partitionQueue) distribute(sc *host.Scope, p *policy) (wakeAt int64, _ error) {
	demand := pq.demand()
	if demand.Credit == demand.Dealt {
		return 0, nil
	}
	s := &search{policy: p, mode: queue.Look, max: 1, maxBytes: math.MaxInt, counts: true}
	s.until = pq.cluster.Now().Add(searchTimeout)
	if demand.Holders > 1 {
		s.max = min(demand.Credit, BatchMax)
	}
	err := pq.scan(sc, s)
	pq.do(func() { pq.cluster.Wakeups.send(pq.state.Holds.Deal(s.available, pq.cluster.Now())...) })
	return s.wakeAt, err
}

// startDistributor needs pq.mu.
func (pq *partitionQueue) startDistributor() {
	if pq.distributor == nil {
		parker := pq.cluster.Host.Parker()
		pq.distributor = parker
		pq.cluster.Go("broker.queue.deal", func(sc *host.Scope) { distributor{pq}.run(sc, parker) })
		pq.cluster.Wakeups.watchBrokers()
	}
}

// distributor is the task of a partition queue that has holders.
type distributor struct{ queue *partitionQueue }

// run ends with the last holder. When the partition queue ends, it sends the holders to its successor.
func (d distributor) run(sc *host.Scope, parker host.Parker) {
	pq := d.queue
	stopWatch, selective := pq.partition.Watch(parker), false
	defer func() { stopWatch() }()
	pq.evictWhere(pq.cluster.epochHasEnded) // the broker's watch skips a partition queue that is loading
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
		if selector, selects := match.(Selector); selects && !selective {
			stopWatch()
			stopWatch, selective = selector.Watch(pq.partition, parker), true
		}
		pause := syncEvery
		if known {
			pause = d.distributeRound(sc, t, match)
		} else if pq.cluster.Now().Sub(began) >= reportPatience {
			pq.noteStall("waits for a broker to report the messages that its consumers hold")
		}
		if selective { // to pass the records of others before retention deletes them
			pause = min(cmp.Or(pause, time.Minute), time.Minute)
		}
		_ = parker.Park(sc, d.nextRound(pause)) // the loop tests every reason
	}
}

// beginRound reports whether the holds are known. Unless there is more to do, the distributor must end.
func (d distributor) beginRound(logEnd int64) (_ Matcher, known, more bool) {
	pq := d.queue
	pq.mu.Lock()
	defer pq.mu.Unlock()
	if pq.err != nil || len(pq.state.Holders) == 0 {
		pq.cluster.Wakeups.send(pq.state.Holders...)
		pq.distributor, pq.arrivals = nil, nil
		return nil, false, false
	}
	now := pq.cluster.Now()
	pq.noteArrivals(logEnd)
	pq.state.Holds.Withdraw(now.Add(-collectTimeout))
	pq.state.Holds.Lapse(pq.cluster.wall() - collectTimeout.Milliseconds())
	if pq.commitAt != 0 && now >= pq.commitAt {
		pq.commitAt = 0
		pq.commitLocked()
	}
	return pq.match, pq.state.Holds.Known(), true
}

// distributeRound returns after how long time alone may make a record deliverable, or 0.
func (d distributor) distributeRound(sc *host.Scope, t *replica.Topic, match Matcher) time.Duration {
	pq := d.queue
	p := pq.leader.policyOf(t, pq.group)
	p.match = match
	switch wakeAt, err := pq.distribute(sc, p); {
	case err != nil:
		return distributorRetry
	case wakeAt != 0:
		return pq.leader.timeTo(wakeAt)
	}
	return 0
}

func (d distributor) nextRound(pause time.Duration) (at host.Time) {
	pq := d.queue
	pq.do(func() {
		if demand := pq.state.Holds.Demand(); demand.Dealt > 0 || demand.Credit == 0 && demand.Room > 0 {
			pause = min(cmp.Or(pause, collectTimeout), collectTimeout)
		}
		at = pq.commitAt
	})
	if pause == 0 {
		return at
	}
	next := pq.cluster.Now().Add(pause)
	return min(next, cmp.Or(at, next))
}
