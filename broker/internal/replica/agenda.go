package replica

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
	"sync/atomic"

	"github.com/weirmq/weir/internal/host"
)

// The periodic tasks that keep an agenda.
const (
	retentionAgenda = iota
	compactionAgenda
	transactionAgenda
	queueAgenda
	agendaCount
)

// never is the deadline of a partition that needs no visit until it is woken.
const never = math.MaxInt64

// agenda lists the partitions that one periodic task, such as retention, has to visit. Without it, each pass would look
// at every partition, and an idle broker's CPU use would grow with their number.
//
// Any task may wake a partition, for example after an append, and only the periodic task calls take. take forgets what
// it returns. So a visit must end by waking the partition again or by deferring it to a deadline, unless only an event
// that wakes it can give the task more to do. Lock order: Partition.mu, then mu.
type agenda struct {
	visits atomic.Uint64

	mu       host.Mutex // guards the fields below
	woken    []*Partition
	deferred deadlineQueue
	takenAt  int64 // the time of the latest take
}

// agendaEntry is a partition's place in one agenda.
type agendaEntry struct {
	woken atomic.Bool // the partition is in agenda.woken

	// Guarded by agenda.mu.
	index    int32 // in the queue, plus one; 0 if it is not there
	deadline int64 // Unix milliseconds, because the deadlines of records follow the wall clock
}

func (a *agenda) init(h host.Host, task int) {
	a.mu.Init(h)
	a.deferred.task = task
}

// wake has the next pass visit p. It takes no lock if that is arranged already.
func (a *agenda) wake(p *Partition) {
	entry := a.deferred.entry(p)
	if entry.woken.Load() || entry.woken.Swap(true) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.woken = append(a.woken, p)
}

// deferLocked has p visited by the first pass at or after deadline. It replaces an earlier call. p.mu is held, so that
// a closed partition stays out of the queue.
func (a *agenda) deferLocked(p *Partition, deadline int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	entry := a.deferred.entry(p)
	if entry.index > 0 {
		heap.Remove(&a.deferred, int(entry.index-1))
	}
	if deadline != never && p.closed == nil {
		entry.deadline = deadline
		heap.Push(&a.deferred, p)
	}
}

// take returns the partitions that were woken or whose deadline has come, sorted by stream, and forgets them.
func (a *agenda) take(now int64) []*Partition {
	parts := a.pop(now)
	slices.SortStableFunc(parts, func(p, q *Partition) int {
		return cmp.Or(cmp.Compare(p.ID, q.ID), cmp.Compare(p.Epoch, q.Epoch))
	})
	parts = slices.Compact(parts) // a partition may be both woken and due
	a.visits.Add(uint64(len(parts)))
	return parts
}

func (a *agenda) pop(now int64) []*Partition {
	a.mu.Lock()
	defer a.mu.Unlock()
	parts, q := a.woken, &a.deferred
	a.woken = nil
	// A deadline that was set while the wall clock was ahead would wait for that error too. The visit sets it again.
	steppedBack := now < a.takenAt
	a.takenAt = now
	for len(q.parts) > 0 && (steppedBack || q.entry(q.parts[0]).deadline <= now) {
		parts = append(parts, heap.Pop(q).(*Partition))
	}
	for _, p := range parts {
		q.entry(p).woken.Store(false) // before the visit, so that an event during it wakes the partition again
	}
	return parts
}

// deadlineQueue is a heap of partitions by their deadlines in the agenda of a task.
type deadlineQueue struct {
	task  int
	parts []*Partition
}

func (q *deadlineQueue) entry(p *Partition) *agendaEntry { return &p.agendas[q.task] }

func (q *deadlineQueue) Len() int { return len(q.parts) }

func (q *deadlineQueue) Less(i, j int) bool {
	return q.entry(q.parts[i]).deadline < q.entry(q.parts[j]).deadline
}

func (q *deadlineQueue) Swap(i, j int) {
	q.parts[i], q.parts[j] = q.parts[j], q.parts[i]
	q.entry(q.parts[i]).index, q.entry(q.parts[j]).index = int32(i+1), int32(j+1)
}

func (q *deadlineQueue) Push(x any) {
	p := x.(*Partition)
	q.parts = append(q.parts, p)
	q.entry(p).index = int32(len(q.parts))
}

func (q *deadlineQueue) Pop() any {
	last := len(q.parts) - 1
	p := q.parts[last]
	q.parts[last], q.entry(p).index = nil, 0
	q.parts = q.parts[:last]
	return p
}
