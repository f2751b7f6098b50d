package transfer

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// ErrNoRoom means that a wait for memory has ended without it.
var ErrNoRoom = errors.New("the memory for transfers is in use")

// sweepEvery is how often waiting transfers look for stalled ones.
const sweepEvery = 250 * time.Millisecond

// Budget is the memory that the transfers of one direction share. Any task may use it, through a Hold.
//
// The holds that it has admitted add up to at most its size, except for the one that has the overdraft. That one never
// waits, so it ends or stalls, and either passes the overdraft on. Hence holds that wait to grow cannot deadlock.
type Budget struct {
	h    host.Host
	size int64
	used atomic.Int64 // by all holds

	mu          host.Mutex // guards the fields below, and those of every Hold
	admitted    int64      // without the overdraft
	forced      int64      // see Hold.Force
	byOwner     map[string]int64
	holds       []*Hold   // that have bytes
	waiters     []*waiter // the smallest transfer first
	arrivals    uint64
	overdraft   *Hold
	lastOwner   string // of the latest overdraft
	lastEvicted bool   // that ended because its peer had stalled
	sweptAt     host.Time
}

// waiter is a Hold that waits to grow.
type waiter struct {
	hold         *Hold
	bytes, total int64
	arrival      uint64
	granted      bool
	wake         host.Cond
}

// NewBudget returns a Budget of so many bytes.
func NewBudget(h host.Host, size int64) *Budget {
	b := &Budget{h: h, size: size, byOwner: map[string]int64{}}
	b.mu.Init(h)
	return b
}

// Used returns the bytes of all holds.
func (b *Budget) Used() int64 { return b.used.Load() }

// Small returns up to which size a transfer may use the room that larger ones must leave.
func (b *Budget) Small() int64 { return b.size / 64 }

// isHeavy reports whether the other holds of a hold's owner have a quarter of the budget.
func (b *Budget) isHeavy(hold *Hold) bool { return b.byOwner[hold.owner]-hold.bytes >= b.size/4 }

// fits reports whether a hold may have so many bytes, on its way to total, without the overdraft.
func (b *Budget) fits(hold *Hold, bytes, total int64) bool {
	limit := b.size
	if total > b.Small() { // transfers that wait keep what they have, and must leave room for smaller ones
		limit -= min(b.size/8+total, b.size/2)
	}
	forced := min(b.forced, b.size/2) // or one large response could stop everybody
	if b.isHeavy(hold) {
		limit -= b.size / 4
		if total > b.Small() {
			forced = b.forced
		}
	}
	others := b.admitted
	if hold.state == admitted {
		others -= hold.bytes
	}
	return others+forced+bytes <= limit
}

// mayOverdraw is false for an owner that would turn one overdraft after another into forced bytes.
func (b *Budget) mayOverdraw(hold *Hold) bool {
	return b.overdraft == nil && (b.forced < b.size/4 || !b.isHeavy(hold))
}

// set changes the bytes of a hold, and where they count.
func (b *Budget) set(hold *Hold, bytes int64, to state) {
	switch {
	case hold.bytes == 0 && bytes > 0:
		hold.index = len(b.holds)
		b.holds = append(b.holds, hold)
	case hold.bytes > 0 && bytes == 0:
		last := len(b.holds) - 1
		b.holds[last].index = hold.index
		b.holds[hold.index] = b.holds[last]
		b.holds = slices.Delete(b.holds, last, last+1)
	}
	b.count(hold, -hold.bytes)
	if to == overdrawn && hold.state != overdrawn {
		probe.Hit(probe.BrokerTransferOverdrew)
		b.overdraft = hold
		b.lastOwner = hold.owner
	} else if to != overdrawn && hold.state == overdrawn {
		b.overdraft = nil
		b.lastEvicted = hold.peer.evicted.Load()
	}
	hold.bytes = bytes
	hold.state = to
	b.count(hold, bytes)
}

func (b *Budget) count(hold *Hold, change int64) {
	if change == 0 {
		return
	}
	switch hold.state {
	case admitted:
		b.admitted += change
	case forced:
		b.forced += change
	}
	b.used.Add(change)
	hold.peer.held.Add(change)
	b.byOwner[hold.owner] += change
	if b.byOwner[hold.owner] == 0 {
		delete(b.byOwner, hold.owner)
	}
}

// resize reports whether a hold could be given so many bytes without a wait.
func (b *Budget) resize(hold *Hold, bytes, total int64) bool {
	switch {
	case bytes <= hold.bytes:
		to := hold.state
		if bytes == 0 || to == overdrawn && b.fits(hold, bytes, total) {
			to = admitted
		}
		b.set(hold, bytes, to)
		b.grant()
	case hold.state == overdrawn:
		b.set(hold, bytes, overdrawn)
	case b.fits(hold, bytes, total):
		b.set(hold, bytes, admitted)
	case b.mayOverdraw(hold):
		b.set(hold, bytes, overdrawn)
		b.grant() // what it had is free for others now
	default:
		return false
	}
	return true
}

// grant serves the waiters that can go on. Small transfers get free room first. Large ones do not starve, because the
// overdraft goes by age.
func (b *Budget) grant() {
	give := func(w *waiter, as state) {
		b.set(w.hold, w.bytes, as)
		w.granted = true
		w.wake.Signal()
	}
	if w := b.nextToOverdraw(); w != nil {
		give(w, overdrawn)
	}
	for _, w := range b.waiters {
		if !w.granted && b.fits(w.hold, w.bytes, w.total) {
			give(w, admitted)
		}
	}
	b.waiters = slices.DeleteFunc(b.waiters, func(w *waiter) bool { return w.granted })
}

// nextToOverdraw returns the oldest waiter, or nil. No owner has two turns in a row while another waits. After an
// eviction it returns the newest, because those that have waited beside a stalled peer have often stalled too.
func (b *Budget) nextToOverdraw() *waiter {
	var sameOwner, otherOwner *waiter
	for _, w := range b.waiters {
		best := &otherOwner
		if w.hold.owner == b.lastOwner {
			best = &sameOwner
		}
		if b.mayOverdraw(w.hold) && (*best == nil || b.precedes(w, *best)) {
			*best = w
		}
	}
	return cmp.Or(otherOwner, sameOwner)
}

func (b *Budget) precedes(w, other *waiter) bool {
	if b.lastEvicted {
		return w.arrival > other.arrival
	}
	return w.arrival < other.arrival
}

// await waits until a hold has grown. b.mu is held, and released during the wait.
func (b *Budget) await(sc *host.Scope, until host.Time, w *waiter) error {
	probe.Hit(probe.BrokerTransferWaited)
	w.wake.Init(b.h, &b.mu)
	b.arrivals++
	w.arrival = b.arrivals
	at, _ := slices.BinarySearchFunc(b.waiters, w, func(x, y *waiter) int {
		return cmp.Or(cmp.Compare(x.total, y.total), cmp.Compare(x.arrival, y.arrival))
	})
	b.waiters = slices.Insert(b.waiters, at, w)
	for !w.granted {
		now := b.h.Now()
		if sc.Err() != nil || until != 0 && now >= until {
			b.waiters = slices.DeleteFunc(b.waiters, func(other *waiter) bool { return other == w })
			return ErrNoRoom
		}
		b.evictStalled(now)
		next := now.Add(sweepEvery)
		_ = w.wake.Wait(sc, min(next, cmp.Or(until, next))) // the loop tests every reason
	}
	return nil
}

// evictStalled cuts off the stalled peers, unless they hold too little to be why others wait.
func (b *Budget) evictStalled(now host.Time) {
	if now.Sub(b.sweptAt) < sweepEvery {
		return
	}
	b.sweptAt = now
	var stalled []*Hold
	var bytes int64
	for _, hold := range b.holds {
		if hold.peer.isStalled(now) {
			stalled = append(stalled, hold)
			bytes += hold.bytes
		}
	}
	for _, hold := range stalled {
		if bytes >= b.size/8 || hold.state == overdrawn {
			hold.peer.cutOff()
		}
	}
}
