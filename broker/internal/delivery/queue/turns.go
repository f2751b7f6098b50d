package queue

import (
	"cmp"
	"math"
	"slices"

	"github.com/weirmq/weir/internal/host"
)

// CreditRequest is a holder's credit: how many records its consumers can take. Each Sync replaces it.
type CreditRequest struct {
	// Credit is how many records the next response may have, and Consumers is how many consumers share them. Those
	// consumers all have the same Priority.
	Credit, Consumers int
	// Room is how many records all of the holder's consumers could take, including those without credit in this Sync.
	// While room is left, the holder will send another CreditRequest.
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
func (h *Holding) Ask(request CreditRequest, now int64) {
	if h.request.Credit == 0 {
		h.askedAt = now
	}
	request.Consumers = max(request.Consumers, 1)
	request.Room = max(request.Room, request.Credit)
	h.request = request
	h.allocated = min(h.allocated, request.Credit)
}

// Allocated returns how many records are the holder's share.
func (h *Holding) Allocated() int { return h.allocated }

// Collected ends the holder's share after a response has given it n records, and takes those off its credit.
func (h *Holding) Collected(n int, now int64) {
	h.request.Credit = max(0, h.request.Credit-n)
	h.request.Room = max(0, h.request.Room-n)
	h.allocated = 0
	h.askedAt = now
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
		if h.request.Room > 0 {
			p.priority = max(p.priority, h.request.Priority)
		}
		if h.request.Since != 0 && (!p.single || h.request.Precedes(p.active.request.Rank)) {
			p.single = true
			p.active = h
		}
	}
	isBusy := func(h *Holding) bool { return h != p.active && h.request.Active && h.held.size > 0 }
	if p.single && slices.ContainsFunc(hs.list, isBusy) {
		p.active = nil
	}
	return p
}

func (p precedence) serves(h *Holding) bool {
	if p.single {
		return h == p.active
	}
	return h.request.Priority == p.priority
}

// Claim reports whether the holder's consumers may be served now. In a queue with a single active consumer, a
// successful claim also marks the holder's consumer as active.
func (hs *Holds) Claim(h *Holding) bool {
	p := hs.precedence()
	h.request.Active = h.request.Active || h == p.active
	return p.serves(h)
}

// Demand is what the holders have asked for.
type Demand struct {
	Holders, Credit, Allocated int   // the holders that have credit and may be served, and their sums
	Since                      int64 // see Scan.AwaitedSince
	Outranked                  int   // the other holders with credit
	Room                       int   // of all consumers, or of the single active one
}

// Demand sums up the credit requests.
func (hs *Holds) Demand() (sum Demand) {
	p := hs.precedence()
	for _, h := range hs.list {
		if !p.single || p.serves(h) {
			sum.Room += h.request.Room
		}
		switch {
		case h.request.Credit == 0:
		case p.serves(h):
			sum.Holders++
			sum.Credit += h.request.Credit
			sum.Allocated += h.allocated
			sum.Since = min(h.askedAt, cmp.Or(sum.Since, h.askedAt))
		default:
			sum.Outranked++
		}
	}
	return sum
}

// Allocate divides the available records among the holders that have credit, round robin with one record for each
// consumer, so that no broker takes everything while workers on another are idle (rule 93). It returns the holders that
// had no share before, which the caller must notify. A share is only a count: each holder gets the records that are
// first in the queue when it collects.
func (hs *Holds) Allocate(available int64, now host.Time) (called []Holder) {
	demand := hs.Demand()
	p := hs.precedence()
	for left := int(min(available, int64(demand.Credit))) - demand.Allocated; left > 0; {
		h := hs.list[hs.turn%len(hs.list)]
		n := min(left, h.request.Credit-h.allocated, h.request.Consumers-hs.turnUsed)
		if n <= 0 || !p.serves(h) {
			hs.turn++
			hs.turnUsed = 0
			continue
		}
		if h.allocated == 0 {
			h.allocatedAt = now
			called = append(called, h.Holder)
		}
		h.allocated += n
		hs.turnUsed += n
		left -= n
	}
	return called
}

// Withdraw takes the share and the credit away from the holders that were notified at or before a time and have not
// collected, so that a slow broker keeps no messages from the others.
func (hs *Holds) Withdraw(before host.Time) {
	for _, h := range hs.list {
		if h.allocated > 0 && h.allocatedAt <= before {
			h.request.Credit = 0
			h.request.Room = 0
			h.allocated = 0
		}
	}
}

// Lapse forgets the room of the holders that used up their credit at or before a time and have not sent more. Otherwise
// a silent holder with high-priority consumers would keep the others from being served.
func (hs *Holds) Lapse(before int64) {
	for _, h := range hs.list {
		if h.request.Credit == 0 && h.askedAt <= before {
			h.request.Room = 0
		}
	}
}
