package replica

import (
	"errors"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
)

// This file serves the queue service, which keeps state beside the partitions that this broker leads.

const (
	// queueVisitDelayMs lets one visit serve many appends.
	queueVisitDelayMs = 50
	// queueExpiryCheckMs is when a queue without a TTL is checked for messages that have their own.
	queueExpiryCheckMs = 60_000
	// queueClockCheck bounds how late a step of the wall clock is noticed while a visit is scheduled.
	queueClockCheck = time.Minute
	// queueOverdueMs is how late a visit is when such a step is the likely cause.
	queueOverdueMs = 1000
)

// Bounds returns the log start offset and the last stable offset. It fails once the partition moves or is closed, but
// does not check the fence.
func (p *Partition) Bounds() (start, end int64, _ error) {
	m, err := p.marks(-1, true)
	return m.logStart, m.end, err
}

// LatestEpochs returns where up to n earlier leader epochs with records begin, and where this one does.
func (p *Partition) LatestEpochs(n int) []partition.EpochStart {
	p.mu.Lock()
	defer p.mu.Unlock()
	epochs := p.log.State().Epochs()
	epochs = slices.Clone(epochs[max(0, len(epochs)-n):])
	if p.log.State().LeaderEpoch() < p.Epoch {
		epochs = append(epochs, partition.EpochStart{Epoch: p.Epoch, Start: p.log.LogEnd()})
	}
	return epochs
}

// Watch unparks parker whenever the partition grows, is trimmed or closes, until stop is called.
func (p *Partition) Watch(parker host.Parker) (stop func()) {
	w := &fetchWaiter{parker}
	p.watch(w)
	return func() { p.unwatch(w) }
}

// VisitQueueBy makes AwaitQueues return the partition no later than deadline, which is in Unix milliseconds.
func (p *Partition) VisitQueueBy(deadline int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.visitQueueLocked(deadline)
}

func (p *Partition) visitQueueLocked(deadline int64) {
	if p.closed == nil && (p.queueVisit == 0 || deadline < p.queueVisit) {
		p.queueVisit = deadline
		p.ps.agendas[queueAgenda].deferLocked(p, deadline)
		p.ps.queueWake.Unpark()
	}
}

// reviewQueueLocked schedules a visit of a queue that has opened, or whose settings have changed.
func (p *Partition) reviewQueueLocked() {
	q := p.config.scheduledQueue()
	if q.Temporary() || q.ActiveMove() != nil || q != nil && p.log != nil && p.log.LogStart() < p.log.LogEnd() {
		now := p.ps.h.Wall().UnixMilli()
		// If the wall clock has stepped past a scheduled visit, AwaitQueues still sleeps. The new deadline is the later one
		// and would not wake it, so a new move task would wait for up to queueClockCheck.
		if p.queueVisit != 0 && p.queueVisit < now-queueOverdueMs {
			p.ps.queueWake.Unpark()
		}
		p.visitQueueLocked(now + queueVisitDelayMs)
	}
}

// noteQueueAppendLocked schedules a visit for when the records that were just appended may expire.
func (p *Partition) noteQueueAppendLocked() {
	switch q := p.config.scheduledQueue(); {
	case q == nil:
	case q.ReadsArrivals(), q.DeadRoute.Enabled: // each message may have a TTL of its own
		p.visitQueueLocked(p.ps.h.Wall().UnixMilli() + queueVisitDelayMs)
	case q.TTL > 0:
		p.visitQueueLocked(p.ps.h.Wall().UnixMilli() + max(q.TTL, queueVisitDelayMs))
	case q.MayExpire():
		p.visitQueueLocked(p.ps.h.Wall().UnixMilli() + queueExpiryCheckMs)
	}
}

// AwaitQueues returns the partitions whose visit is due, once there are any. Some may be opening or closed. A visit
// must schedule the next, because all earlier calls of VisitQueueBy are forgotten. Only one task may call it.
func (ps *Partitions) AwaitQueues(sc *host.Scope) ([]*Partition, error) {
	agenda := &ps.agendas[queueAgenda]
	for sc.Err() == nil {
		now := ps.h.Wall().UnixMilli()
		if due := agenda.take(now); len(due) > 0 {
			for _, p := range due {
				p.forgetQueueVisit()
			}
			return due, nil
		}
		until := host.Time(0)
		if next := agenda.next(); next != never {
			until = ps.h.Now().Add(time.Duration(min(next-now, queueClockCheck.Milliseconds())) * time.Millisecond)
		}
		if err := ps.queueWake.Park(sc, until); err != nil && !errors.Is(err, host.ErrTimeout) {
			return nil, err
		}
	}
	return nil, sc.Err()
}

func (p *Partition) forgetQueueVisit() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.queueVisit = 0
}

// next returns the earliest deadline, or never.
func (a *agenda) next() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.deferred.parts) == 0 {
		return never
	}
	return a.deferred.entry(a.deferred.parts[0]).deadline
}

// Consumed says that no consumer needs the records of a partition below Offset.
type Consumed struct {
	Partition *Partition
	Offset    int64
}

// TrimConsumed deletes the consumed records as far as they are uploaded. Unlike DeleteRecords it starts no upload for
// the rest, so that queues cost no more store requests than topics.
func (ps *Partitions) TrimConsumed(sc *host.Scope, list []Consumed) error {
	trims := make([]trim, len(list))
	for i, c := range list {
		trims[i] = trim{part: c.Partition, offset: c.Offset, configVersion: c.Partition.limits().version}
	}
	_, err := ps.trimmer.apply(sc, trims, 0)
	return err
}
