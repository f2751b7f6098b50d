package queue

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirmq/weir/host"
)

// Bid is a holder's credit: how many records its consumers can take. Each Sync replaces it.
type Bid struct {
	// Credit is how many records the next response may have, and Consumers is how many consumers share them. Those
	// consumers all have the same Priority.
	Credit, Consumers int
	// Room is how many records all of the holder's consumers could take, including those without credit in this Sync.
	// While room is left, the holder will send another Bid.
	Room int
	Rank
}

// Rank orders consumers (rule 105).
type Rank struct {
	Priority int32
	// Since and Active are set only in a queue with a single active consumer. Since is when the consumer subscribed, and
	// is above 0. Active says that it has been served.
	Since  int64
	Active bool
}

// Precedes reports whether r is the better choice for the single active consumer.
func (r Rank) Precedes(other Rank) bool {
	switch {
	case r.Priority != other.Priority:
		return r.Priority > other.Priority
	case r.Active != other.Active:
		return r.Active
	}
	return r.Since < other.Since
}

// Ask replaces the holder's credit, and reduces its share to fit.
func (h *Holding) Ask(bid Bid, now int64) {
	if h.bid.Credit == 0 {
		h.askedAt = now
	}
	bid.Consumers, bid.Room = max(bid.Consumers, 1), max(bid.Room, bid.Credit)
	h.bid, h.dealt = bid, min(h.dealt, bid.Credit)
}

// Dealt returns how many records are the holder's share.
func (h *Holding) Dealt() int { return h.dealt }

// Collected ends the holder's share after a response has given it n records, and takes those off its credit.
func (h *Holding) Collected(n int, now int64) {
	h.bid.Credit, h.bid.Room = max(0, h.bid.Credit-n), max(0, h.bid.Room-n)
	h.dealt, h.askedAt = 0, now
}

// precedence says which holders may be served.
type precedence struct {
	priority int32    // the highest priority among the holders with room
	single   bool     // the queue has a single active consumer
	active   *Holding // if single, its holder; nil while the consumer that it replaces still holds records
}

func (hs *Holds) precedence() precedence {
	p := precedence{priority: math.MinInt32}
	for _, h := range hs.list {
		if h.bid.Room > 0 {
			p.priority = max(p.priority, h.bid.Priority)
		}
		if h.bid.Since != 0 && (!p.single || h.bid.Precedes(p.active.bid.Rank)) {
			p.single, p.active = true, h
		}
	}
	isBusy := func(h *Holding) bool { return h != p.active && h.bid.Active && h.held.size > 0 }
	if p.single && slices.ContainsFunc(hs.list, isBusy) {
		p.active = nil
	}
	return p
}

func (p precedence) serves(h *Holding) bool {
	if p.single {
		return h == p.active
	}
	return h.bid.Priority == p.priority
}

// Claim reports whether the holder's consumers may be served now. In a queue with a single active consumer, a
// successful claim also marks the holder's consumer as active.
func (hs *Holds) Claim(h *Holding) bool {
	p := hs.precedence()
	h.bid.Active = h.bid.Active || h == p.active
	return p.serves(h)
}

// Demand is what the holders have asked for.
type Demand struct {
	Holders, Credit, Dealt int   // the holders that have credit and may be served, and their sums
	Since                  int64 // see Scan.AwaitedSince
	Outranked              int   // the other holders with credit
	Room                   int   // of all consumers, or of the single active one
}

// Demand sums up the bids.
func (hs *Holds) Demand() (sum Demand) {
	p := hs.precedence()
	for _, h := range hs.list {
		if !p.single || p.serves(h) {
			sum.Room += h.bid.Room
		}
		switch {
		case h.bid.Credit == 0:
		case p.serves(h):
			sum.Holders++
			sum.Credit += h.bid.Credit
			sum.Dealt += h.dealt
			sum.Since = min(h.askedAt, cmp.Or(sum.Since, h.askedAt))
		default:
			sum.Outranked++
		}
	}
	return sum
}

// Deal divides the available records among the holders that have credit, round robin with one record for each consumer,
// so that no broker takes everything while workers on another are idle (rule 93). It returns the holders that had no
// share before, which the caller must notify. A share is only a count: each holder gets the records that are first in
// the queue when it collects.
func (hs *Holds) Deal(available int64, now host.Time) (called []Holder) {
	demand, p := hs.Demand(), hs.precedence()
	for left := int(min(available, int64(demand.Credit))) - demand.Dealt; left > 0; {
		h := hs.list[hs.turn%len(hs.list)]
		n := min(left, h.bid.Credit-h.dealt, h.bid.Consumers-hs.turnUsed)
		if n <= 0 || !p.serves(h) {
			hs.turn, hs.turnUsed = hs.turn+1, 0
			continue
		}
		if h.dealt == 0 {
			h.dealtAt = now
			called = append(called, h.Holder)
		}
		h.dealt += n
		hs.turnUsed += n
		left -= n
	}
	return called
}

// Withdraw takes the share and the credit away from the holders that were notified at or before a time and have not
// collected, so that a slow broker keeps no messages from the others.
func (hs *Holds) Withdraw(before host.Time) {
	for _, h := range hs.list {
		if h.dealt > 0 && h.dealtAt <= before {
			h.bid.Credit, h.bid.Room, h.dealt = 0, 0, 0
		}
	}
}

// Lapse forgets the room of the holders that used up their credit at or before a time and have not sent more. Otherwise
// a silent holder with high-priority consumers would keep the others from being served.
func (hs *Holds) Lapse(before int64) {
	for _, h := range hs.list {
		if h.bid.Credit == 0 && h.askedAt <= before {
			h.bid.Room = 0
		}
	}
}
