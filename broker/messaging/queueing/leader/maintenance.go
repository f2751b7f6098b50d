package leader

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/messaging/queueing/queuedef"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

// Maintenance has two parts. A visit handles one partition at a time that was asked for: it expires and moves the
// messages that are due, and deletes a temporary queue. A sweep runs every sweepEvery over everything in memory: it
// trims the consumed records from the logs, and unloads idle state.

const (
	// visitWorkers bounds the partitions that are visited at a time, as after a start with many queues.
	visitWorkers = 32

	// promptVisitMs is the time to the next visit when work is waiting, and visitRetryMs the time after a failure.
	promptVisitMs = 100
	visitRetryMs  = 2000
	never         = math.MaxInt64

	// idleSweeps is for how many sweeps an unused partition queue stays loaded. A load costs a write.
	idleSweeps = 3
	// rereadMax bounds the backlog of a partition queue that may be unloaded. A queue with priorities or a length limit
	// must read its backlog again after each load, so one with a longer backlog stays in memory.
	rereadMax = 64
	// sweepTimeout bounds the trims of one sweep.
	sweepTimeout = 20 * time.Second
)

// runMaintenance visits the partitions whose time has come, so that messages expire and move without a consumer. The
// partitions keep those times; see replica.Partition.VisitQueueBy.
func (l *Leader) runMaintenance(sc *host.Scope) error {
	for {
		due, err := l.cluster.Partitions.AwaitQueues(sc)
		if err != nil || l.cluster.Supervisor.Draining() {
			return nil
		}
		for range l.addVisits(due) {
			l.cluster.Host.Go(sc, "broker.queue.visit", l.work)
		}
	}
}

// addVisits queues partitions for a visit, and returns how many workers the caller must start.
func (l *Leader) addVisits(due []*replica.Partition) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.due = append(l.due, due...)
	n := min(len(due), visitWorkers-l.workers)
	l.workers += n
	return n
}

// nextVisit returns the partition that was queued last, so that the backlog after a start delays no message that is due
// now. After nil the worker must end.
func (l *Leader) nextVisit() *replica.Partition {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.due) == 0 {
		l.due = nil
		l.workers--
		return nil
	}
	p := l.due[len(l.due)-1]
	l.due = slices.Delete(l.due, len(l.due)-1, len(l.due))
	return p
}

func (l *Leader) work(sc *host.Scope) {
	for p := l.nextVisit(); p != nil && sc.Err() == nil && !l.cluster.Supervisor.Draining(); p = l.nextVisit() {
		err := l.visit(sc, p)
		failing.QueueUpkeep.For(fmt.Sprint("stream ", p.ID)).Report(l.cluster.Host.Log(), err)
		switch {
		case errors.Is(err, replica.ErrTimeout):
			p.VisitQueueBy(l.cluster.Wall() + promptVisitMs)
		case err != nil: // a partition that has closed ignores it
			p.VisitQueueBy(l.cluster.Wall() + visitRetryMs)
		}
	}
}

// visit drops and moves what is due in a partition, and schedules its next visit.
func (l *Leader) visit(sc *host.Scope, p *replica.Partition) error {
	t := l.cluster.Topics.ByID(p.TopicID())
	// The change that has caused the visit may not have reached this broker's table of topics yet.
	if t == nil || !p.IsOpen() || t.Config() != p.Config() {
		return errSlow
	}
	// All tenants share the workers, so they leave the matching of patterns to the tenant's own task.
	if queuedef.AwaitsPolicies(t) {
		p.VisitQueueBy(l.cluster.Wall() + promptVisitMs)
		return nil
	}
	if queuedef.QueueOf(t).Temporary() {
		if deleted, err := l.reviewLifetime(sc, t, p); deleted || err != nil {
			return err
		}
	}
	if task := t.Config().Queue.ActiveMove(); task != nil && p.Index == 0 && !t.Deleting {
		l.MoveTasks.resume(p, *task)
	}
	start, end, err := p.Bounds()
	if err != nil || start == end {
		return err
	}
	if isHalfTopic(t) {
		return l.Transactions.visit(sc, t, p)
	}
	s := l.tidySearch(l.searchPolicyFor(t, ""))
	expires := s.settings.MayExpire()
	if !s.settings.Declared() && s.MaxCount == 0 { // a plain topic without a delivery limit needs no upkeep
		return nil
	}
	pq := l.partitionQueue(p, "", s.relay || s.settings.ReadsArrivals())
	if expires || s.Prioritized || s.MaxCount > 0 {
		err = pq.scan(sc, s)
	} else { // only the load matters: the last leader may have left records to trim
		err = pq.locked(func() error { return pq.awaitLoaded(sc, s.until) })
	}
	if err != nil {
		return err
	}
	if expires && s.wakeAt != 0 {
		pause := l.sweepEvery.Milliseconds() // a receive drops expired messages too
		if s.MoveExpired {
			pause = promptVisitMs
		}
		p.VisitQueueBy(max(s.wakeAt, l.cluster.Wall()+pause))
	}
	pq.scheduleDeadLetters(s.policy, cmp.Or(s.wakeAt, never))
	if pq.review(start, s.settings.Declared()).ended {
		l.forget(pq)
	}
	return nil
}

// scheduleDeadLetters asks for a visit at the time when the last allowed lease of a message ends, so that the message
// becomes a dead letter. If such a lease has ended already, the visit is at retryAt: 0 means at once, and never means
// no visit. A caller that has just scanned passes a later time, because the message then waits for its key or for a
// move.
func (pq *partitionQueue) scheduleDeadLetters(p *policy, retryAt int64) {
	if p.MaxCount == 0 || pq.group != "" { // the receives of a named group move its dead letters
		return
	}
	var at int64
	found := false
	pq.do(func() { at, found = pq.state.NextExhausted(p.promptCount()) })
	now := pq.cluster.Wall()
	if at <= now {
		at = retryAt
	}
	if found && at == 0 {
		pq.partition.VisitQueueBy(now)
	} else if found && at != never {
		pq.partition.VisitQueueBy(max(at, now+promptVisitMs))
	}
}

// scheduleNewHead asks for a visit after the queue's first message has changed, because the new one may have a TTL of
// its own.
func (pq *partitionQueue) scheduleNewHead(p *policy) {
	if p.settings.DeadRoute.Enabled || p.DropHead {
		pq.partition.VisitQueueBy(pq.cluster.Wall() + promptVisitMs)
	}
}

// review is the outcome of partitionQueue.review.
type review struct {
	ended  bool
	trimTo int64 // 0 if there is nothing to trim
}

// review starts the write of changes that nobody has waited for, and ends pq if it is idle and has nothing left to do.
// If trims is set, it also reports up to which offset the log can be trimmed.
func (pq *partitionQueue) review(logStart int64, trims bool) (r review) {
	pq.mu.Lock()
	defer pq.mu.Unlock()
	if pq.state != nil && pq.err == nil {
		pq.wall() // an unused queue must notice a step of the clock too
	}
	if pq.state != nil && pq.state.Unstored() > 0 {
		pq.commitLocked()
	}
	if trims && pq.writes.storedFloor > logStart {
		r.trimTo = pq.writes.storedFloor
	}
	idle := pq.usedAt == 0 || pq.cluster.Now().Sub(pq.usedAt) >= idleSweeps*pq.leader.sweepEvery
	// It is busy while it has a write in flight, a long poll, a holder, or a backlog that is costly to read again.
	busy := pq.writes.stored < pq.writes.wanted || len(pq.watchers) > 0 || pq.distributor != nil ||
		pq.state != nil && pq.state.Listed() > rereadMax
	// Only memory says which targets have their copy of a parked dead letter, so unloading would cause duplicates.
	busy = busy || pq.state != nil && pq.state.Parked() > 0
	// Only memory says since when the messages have waited that a clock has stamped while it was ahead.
	busy = busy || pq.state != nil && pq.state.Floor() < pq.clock.future.End()
	if idle && r.trimTo == 0 && !busy && pq.state != nil && pq.state.Moving() == 0 {
		pq.end(errUnloaded)
	}
	r.ended = pq.err != nil
	return r
}

func (l *Leader) forget(pq *partitionQueue) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.loaded[pq.queueKey] == pq {
		delete(l.loaded, pq.queueKey)
	}
}

// startSweeping starts the task that trims and unloads, unless it runs. Call it after adding a partition queue, a
// dedupTable or a usage. l.mu is held.
func (l *Leader) startSweeping() {
	if !l.sweeping {
		l.sweeping = true
		l.cluster.Go("broker.queue.sweep", l.sweep)
	}
}

// sweep trims and unloads, until nothing is loaded.
func (l *Leader) sweep(sc *host.Scope) {
	for l.cluster.Host.Sleep(sc, l.sweepEvery) == nil && !l.cluster.Supervisor.Draining() {
		l.sweepPartitionQueues(sc)
		l.sweepUsages()
		if !l.sweepDedupTables() {
			return
		}
	}
}

func (l *Leader) sweepPartitionQueues(sc *host.Scope) {
	sc, cancel := sc.Child(l.cluster.Now().Add(sweepTimeout))
	defer cancel()
	var consumed []replica.Consumed
	// A FIFO queue keeps the records of its deduplication window. Each holdback finds the first of them, and held has the
	// index of the entry in consumed that it limits.
	var holdbacks []replica.OffsetQuery
	var held []int // parallel to holdbacks
	for _, pq := range l.allPartitionQueues() {
		start, _, err := pq.partition.Bounds()
		t := l.cluster.Topics.ByID(pq.partition.TopicID())
		if err != nil || t == nil {
			pq.fail(errUnloaded)
			l.forget(pq)
			continue
		}
		q := queuedef.DeclaredOf(t)
		switch r := pq.review(start, q.Declared() && pq.group == ""); {
		case r.ended:
			l.forget(pq)
		case r.trimTo > 0 && q.FIFO: // the next leader reads the deduplication ids from the log
			held = append(held, len(consumed))
			holdbacks = append(holdbacks, l.dedupWindowQuery(t, pq.partition))
			fallthrough
		case r.trimTo > 0:
			consumed = append(consumed, replica.Consumed{Partition: pq.partition, Offset: r.trimTo})
		}
	}
	failed := len(held) > 0 && l.cluster.Partitions.FindOffsets(sc, l.cluster.Now(), holdbacks) != nil
	for i, query := range holdbacks {
		switch c := &consumed[held[i]]; {
		case failed || query.Err != nil:
			c.Offset = 0 // trim nothing
		case query.Found.Offset >= 0:
			c.Offset = min(c.Offset, query.Found.Offset)
		}
	}
	err := l.cluster.Partitions.TrimConsumed(sc, consumed)
	failing.QueueTrim.Every(l.sweepEvery).Report(l.cluster.Host.Log(), err)
	if err != nil && !l.cluster.Supervisor.Draining() {
		l.cluster.Host.Log().Warn("failed to trim consumed messages; retrying", "error", err)
	}
}

// sweepDedupTables drops the tables that are unused, and then reports whether the leader still has anything in memory.
// If it reports false, the sweep must end.
func (l *Leader) sweepDedupTables() bool {
	for _, d := range l.allDedupTables() {
		_, _, closed := d.partition.Bounds()
		l.dropIfUnused(d, closed)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sweeping = len(l.loaded)+len(l.dedups)+len(l.usages) > 0
	return l.sweeping
}

func (l *Leader) allDedupTables() []*dedupTable {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(maps.Values(l.dedups), func(a, b *dedupTable) int {
		return comparePartitions(a.partition, b.partition)
	})
}

func (l *Leader) dropIfUnused(d *dedupTable, closed error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if d.review(closed) && l.dedups[d.partition] == d {
		delete(l.dedups, d.partition)
	}
}
