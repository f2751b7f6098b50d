package replica

import (
	"cmp"
	"errors"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// Poller builds the response of one Consumer.Poll. All methods are called by the task that polls.
type Poller interface {
	// Pass builds the response anew: BeginPass, Read for each partition, EndPass. An error ends the poll.
	Pass(sc *host.Scope) (Progress, error)
	// Discard releases what the latest pass holds, because the poll goes on. It may be called repeatedly.
	Discard()
	// Interrupted reports whether the wait should end, as when the broker drains.
	Interrupted() bool
	// WakeWith gives the Poller a parker to unpark when the result of Interrupted changes, or when anything else that Pass
	// depends on does; the poll watches the partitions itself. WakeWith is called only if the poll waits. A pass follows
	// that call, and a call with nil ends the poll.
	WakeWith(p host.Parker)
}

// Progress is the outcome of one pass.
type Progress struct {
	Bytes int // of records in the response
	// Final ends the poll at once: the response has an error, or holds something that another pass would lose, such as
	// leases on messages.
	Final bool
	// Enough ends the poll once it is no longer worth waiting for partitions that are loading, opening or moving.
	Enough bool
	// Again means that another pass may find more without waiting.
	Again bool
	// WakeAt, unless 0, is the latest time for the next pass.
	WakeAt host.Time
}

// Wait says how long a poll lasts.
type Wait struct {
	Since host.Time // when the request arrived
	Until host.Time
	// Prompt ends the poll at Until, or when the outcome of a move is overdue, and ignores Progress.Enough. Otherwise
	// the poll may outlast Until by a few seconds while records are loaded from the store.
	Prompt bool
}

// Poll is Fetch with a long poll: it repeats p.Pass whenever a partition of the latest pass grows, is trimmed, opens or
// closes, until the response is complete. The response is that of the last pass. It fails as Fetch does.
func (c *Consumer) Poll(sc *host.Scope, f *Fetch, p Poller, wait Wait) error {
	openBy := min(wait.Until, wait.Since.Add(ArrivalWait))
	return c.Fetch(f, openBy, func() (int, error) {
		lp := longPoll{Wait: wait, h: c.ps.h, f: f, poller: p, openBy: openBy}
		err := lp.run(sc)
		return lp.latest.Bytes, err
	})
}

// longPoll is the state of one call of Consumer.Poll, and belongs to the calling task. It alternates between a pass,
// which builds the whole response, and a wait for a partition to change.
//
// It registers with the partitions first and makes one more pass before it sleeps, so an append between a pass and the
// wait is never missed. It discards the response before it sleeps, so that idle consumers hold no read memory.
type longPoll struct {
	Wait
	h      host.Host
	f      *Fetch
	poller Poller
	openBy host.Time // when to report that a partition has not opened

	latest Progress
	passed host.Time // when the latest pass ended
}

func (lp *longPoll) run(sc *host.Scope) error {
	done, err := lp.pass(sc)
	if done || !lp.Prompt && lp.f.loading == 0 && host.Buggify(lp.h, "broker.fetch.early") {
		return err
	}
	parker := lp.h.Parker()
	//guard:stays Release it only saves the allocation of the next parker
	defer parker.Release()
	lp.poller.WakeWith(parker)
	defer lp.poller.WakeWith(nil)
	for !done {
		done, err = lp.watch(sc, parker)
	}
	return err
}

// pass builds the response, and repeats that for as long as the poller expects to find more without waiting. It reports
// whether the poll is over, which it always is after an error.
func (lp *longPoll) pass(sc *host.Scope) (done bool, err error) {
	for {
		lp.latest, err = lp.poller.Pass(sc)
		lp.passed = lp.h.Now()
		done = err != nil || lp.latest.Final || lp.complete()
		if done || !lp.latest.Again {
			return done, err
		}
		lp.poller.Discard()
	}
}

// watch waits for the partitions of the latest pass, until the poll is over or a pass reads other partitions.
func (lp *longPoll) watch(sc *host.Scope, parker host.Parker) (done bool, err error) {
	lp.f.watch(parker)
	defer lp.f.unwatch()
	for {
		lp.poller.Discard()
		done, err = lp.pass(sc) // before the first wait too: an append before watch woke nobody
		if done || !lp.f.watchesLatest() {
			return done, err
		}
		lp.poller.Discard() // a poll that waits holds no memory that other readers need
		err = parker.Park(sc, lp.nextPass())
		if errors.Is(err, host.ErrTimeout) { // the scope's deadline looks the same, and no later Park would wait
			err = sc.Err()
		}
		if err != nil {
			return true, err
		}
	}
}

// complete reports whether the response of the latest pass can be sent.
func (lp *longPoll) complete() bool {
	f, now, bytes := lp.f, lp.passed, lp.latest.Bytes
	switch {
	case lp.poller.Interrupted():
		return true
	case lp.Prompt:
		return now >= lp.Until || f.movesUntil != 0 && now >= f.movesUntil
	// The next leader of a moving partition is about to be known.
	case now < f.movesUntil:
		return false
	case f.arriving > 0 && now >= lp.openBy: // a partition has taken too long to open
		return true
	case f.arriving > 0 && bytes == 0: // a client that is told at once that a partition is not open retries at once
		return false
	case now < f.waitUntil(bytes, f.partitions): // records are still being loaded
		return false
	}
	// Two kinds of response do not wait until they have enough: one with records from the read-ahead window, which may
	// never hold enough, and one with records only from partitions that cannot be watched, which do not grow.
	return lp.latest.Enough || f.hasCold() || !f.canWatch() && bytes > 0 || now >= lp.Until
}

// nextPass returns the next time at which complete may change its result without any event waking the poll.
func (lp *longPoll) nextPass() host.Time {
	f, now, next := lp.f, lp.passed, lp.Until
	if loaded := f.waitUntil(lp.latest.Bytes, f.partitions); now < loaded {
		next = loaded
	}
	if now < f.movesUntil {
		next = f.movesUntil
	}
	if f.arriving > 0 && now < lp.openBy {
		next = min(next, lp.openBy)
	}
	if f.missed { // a store that is back wakes nobody
		next = min(next, now.Add(coldRetry))
	}
	if lp.Prompt {
		next = min(next, lp.Until)
	}
	return min(next, cmp.Or(lp.latest.WakeAt, next))
}

// canWatch reports whether the latest pass read a partition that can still grow.
func (f *Fetch) canWatch() bool { return len(f.parts)+len(f.logs) > 0 }

// watch unparks parker whenever a partition of the latest pass grows, is trimmed, opens or closes, until unwatch. The
// caller makes another pass before it parks, because a change before watch wakes no one.
func (f *Fetch) watch(parker host.Parker) {
	f.waiter.parker, f.watched = parker, append(f.watched[:0], f.parts...)
	for _, read := range f.watched {
		read.p.watch(&f.waiter)
	}
	f.watchedLogs = append(f.watchedLogs[:0], f.logs...)
	for _, log := range f.watchedLogs {
		log.Watch(parker)
	}
	f.watchesTopics = f.arriving > 0
	if f.watchesTopics {
		probe.Hit(probe.BrokerFetchAwaitsPart)
		f.consumer.ps.topics.watchArrivals(&f.waiter)
	}
}

// unwatch undoes watch.
func (f *Fetch) unwatch() {
	for _, read := range f.watched {
		read.p.unwatch(&f.waiter)
	}
	for _, log := range f.watchedLogs {
		log.Unwatch(f.waiter.parker)
	}
	if f.watchesTopics {
		f.consumer.ps.topics.unwatchArrivals(&f.waiter)
	}
}

// watchesLatest reports whether watch covers what the latest pass read. It does not once a partition has opened.
func (f *Fetch) watchesLatest() bool {
	return f.watchesTopics == (f.arriving > 0) && slices.Equal(f.watchedLogs, f.logs) &&
		slices.EqualFunc(f.watched, f.parts, func(a, b partitionRead) bool { return a.p == b.p })
}

// fetchWaiter is a long poll: one parker on the lists of many partitions.
type fetchWaiter struct{ parker host.Parker }

// fetchWaiters is a list of long polls to wake. The mutex of the Partition or the Topics that has the list guards it.
type fetchWaiters []*fetchWaiter

func (l fetchWaiters) wake() {
	for _, w := range l {
		w.parker.Unpark()
	}
}

func (l *fetchWaiters) add(w *fetchWaiter) { *l = append(*l, w) }

func (l *fetchWaiters) remove(w *fetchWaiter) {
	list := *l
	if i := slices.Index(list, w); i >= 0 {
		last := len(list) - 1
		list[i], list[last] = list[last], nil
		*l = list[:last]
	}
}
