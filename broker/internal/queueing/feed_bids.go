package queueing

import (
	"slices"
	"sort"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/host"
)

// unlimitedRoom stands for that of a consumer whose credit fills a whole response.
const unlimitedRoom = 1 << 20

// collectBids takes the first seats out of the line. Those without credit stay out until they are woken.
func (f *feed) collectBids() (bids []bid, sum queue.Bid) {
	now := f.s.h.Now()
	active, rank := f.chooseActive()
	waiting := f.refreshLine(now)
	for ; waiting > 0 && len(bids) < bidsMax; waiting-- {
		t := f.firstInLine()
		if t == nil {
			break
		}
		if t.rank.Since != 0 && t != active {
			continue
		}
		switch credit := t.credit(now); {
		case credit.Messages > 0:
			bids = append(bids, bid{seat: t, credit: min(credit.Messages, BatchMax), weight: max(credit.Weight, 1)})
		case credit.RetryAfter > 0:
			f.retryAt = min(f.retryAt, now.Add(credit.RetryAfter))
		}
	}
	if len(bids) > 0 {
		sum = sumBids(bids, waiting)
	}
	if rank.Since != 0 {
		sum.Rank = rank
	}
	return bids, sum
}

// sumBids leaves credit only to the bids of the highest priority. So many seats are waiting behind them.
func sumBids(bids []bid, waiting int) queue.Bid {
	sum := queue.Bid{Rank: queue.Rank{Priority: bids[0].seat.rank.Priority}}
	seats := len(bids) + waiting
	if bids[len(bids)-1].seat.rank.Priority != sum.Priority {
		waiting = 0
	}
	sum.Consumers = waiting
	for i := range bids {
		b := &bids[i]
		sum.Room += b.credit
		if b.credit == BatchMax {
			sum.Room += unlimitedRoom
		}
		if b.seat.rank.Priority < sum.Priority {
			b.credit = 0
			continue
		}
		if waiting > 0 { // the others get theirs before anyone gets a second
			b.credit = 1
		}
		sum.Credit += b.credit
		sum.Consumers += b.weight
	}
	sum.Room = sum.Room * seats / len(bids) // those that were not asked are taken to be like the others
	return sum
}

// chooseActive returns this broker's candidate for the single active consumer, and its rank (rule 105). It has no seat
// while one that it displaces holds messages, and no rank in another kind of queue.
func (f *feed) chooseActive() (best *seat, rank queue.Rank) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.seats) == 0 || f.seats[0].rank.Since == 0 {
		return nil, rank
	}
	for _, t := range f.seats {
		if best == nil || t.rank.Precedes(best.rank) {
			best = t
		}
	}
	rank = best.rank
	for _, t := range f.seats {
		if t == best || !t.rank.Active {
			continue
		}
		if f.holdings.Held() > 0 {
			rank.Active = true
			return nil, rank
		}
		t.rank.Active = false
	}
	f.enterLine(best, 0)
	return best, rank
}

// enterLine puts a seat at a place among those of its priority, or behind them. f.mu is held.
func (f *feed) enterLine(t *seat, place int) {
	if t.inLine || t.left {
		return
	}
	first := sort.Search(len(f.line), func(i int) bool { return f.line[i].rank.Priority <= t.rank.Priority })
	end := sort.Search(len(f.line), func(i int) bool { return f.line[i].rank.Priority < t.rank.Priority })
	t.inLine, f.line = true, slices.Insert(f.line, min(first+place, end), t)
}

// refreshLine returns how many seats to ask.
func (f *feed) refreshLine(now host.Time) int {
	draining := f.s.deps.Supervisor.Draining()
	f.mu.Lock()
	defer f.mu.Unlock()
	if now >= f.retryAt {
		f.retryAt = now.Add(syncEvery)
		for _, t := range f.seats {
			f.enterLine(t, len(f.line))
		}
	}
	if draining {
		return 0
	}
	return len(f.line)
}

func (f *feed) firstInLine() *seat {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.line) == 0 {
		return nil
	}
	t := f.line[0]
	t.inLine, f.line = false, slices.Delete(f.line, 0, 1)
	return t
}
