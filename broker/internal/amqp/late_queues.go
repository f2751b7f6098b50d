package amqp

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/queueing/bus"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

const (
	// lateQueueMax is far longer than a timed-out declaration can wait in a controller that still serves.
	lateQueueMax   = time.Hour
	lateQueueCheck = time.Second
	// lateOwnersMax bounds the memory and the work of a sweep while clients reconnect throughout a long outage.
	lateOwnersMax = 10_000
)

// lateQueues deletes the exclusive queues that the controllers create after their connection has ended.
//
// A declaration that timed out may still be applied, and nobody would delete that queue while this broker's epoch lasts
// (rule 88). A closing connection calls expect. One task, which runs while there are owners to watch, checks for their
// queues every lateQueueCheck for up to lateQueueMax. mu guards the fields after it.
type lateQueues struct {
	h        host.Host
	mu       host.Mutex
	owners   []endedOwner
	sweeping bool

	forgotten int // owners over the limit, since the last warning
}

// endedOwner is a closed connection with a declaration whose outcome is unknown.
type endedOwner struct {
	bus   bus.Client
	owner bus.Owner
	until host.Time
}

func (l *lateQueues) init(h host.Host) {
	l.h = h
	l.mu.Init(h)
}

// expect watches for queues of an owner, in a task of sc.
func (l *lateQueues) expect(sc *host.Scope, client bus.Client, owner bus.Owner) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.owners = append(l.owners, endedOwner{client, owner, l.h.Now().Add(lateQueueMax)})
	l.owners = l.keepNewest(l.owners)
	if !l.sweeping {
		l.sweeping = true
		l.h.Go(sc, "broker.amqp.late-queues", l.sweep)
	}
}

func (l *lateQueues) sweep(sc *host.Scope) {
	for owners := l.takeNew(nil); len(owners) > 0 && l.h.Sleep(sc, lateQueueCheck) == nil; owners = l.takeNew(owners) {
		// The predicate does the work: settle deletes the queues that have appeared.
		owners = slices.DeleteFunc(owners, func(o endedOwner) bool { return l.settle(sc, o) })
	}
}

// takeNew moves the newly expected owners to the sweep's list, and returns that list. If it is empty, the sweep must
// end.
func (l *lateQueues) takeNew(owners []endedOwner) []endedOwner {
	l.mu.Lock()
	defer l.mu.Unlock()
	owners = l.keepNewest(append(owners, l.owners...))
	if l.forgotten > 0 {
		l.h.Log().Warn("too many declarations of exclusive queues have timed out; if the queue of an old one still "+
			"appears, it stays until this broker restarts or weir topic delete removes it", "forgotten", l.forgotten)
		l.forgotten = 0
	}
	l.owners, l.sweeping = nil, len(owners) > 0
	return owners
}

// keepNewest drops the oldest owners over the limit, whose queues are the least likely to appear. l.mu is held.
func (l *lateQueues) keepNewest(owners []endedOwner) []endedOwner {
	excess := max(0, len(owners)-lateOwnersMax)
	l.forgotten += excess
	clear(owners[:excess])
	return owners[excess:]
}

// settle deletes the owner's queue if it has appeared, and reports whether the wait for it is over.
func (l *lateQueues) settle(sc *host.Scope, o endedOwner) bool {
	if !o.bus.Routes().HasQueues(o.owner) {
		deletionTask(o.owner).Report(l.h.Log(), nil) // an attempt that timed out may have deleted it
		return l.h.Now() > o.until
	}
	retry, _ := disown(sc, l.h, o.bus, o.owner)
	return !retry
}

// disown deletes the exclusive queues of an owner, and reports whether the caller must try again.
func disown(sc *host.Scope, h host.Host, client bus.Client, owner bus.Owner) (retry bool, _ error) {
	err := client.Disown(sc, owner)
	if err == nil || errors.Is(err, bus.ErrLimit) {
		deletionTask(owner).Report(h.Log(), nil)
		return false, err
	}
	deletionTask(owner).Report(h.Log(), err)
	return true, err
}

func deletionTask(owner bus.Owner) failing.Task {
	return failing.ExclusiveQueue.For(fmt.Sprint("connection ", owner.Session))
}
