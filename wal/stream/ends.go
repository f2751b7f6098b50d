package stream

import (
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// durablePoll is how often FlushPlaced looks whether entries have become durable.
const durablePoll = 5 * time.Millisecond

// RangeEnd is the offset that the next entry of a range gets.
type RangeEnd struct {
	ID    ID
	Epoch Epoch
	End   int64
}

// PendingEnds returns the ends of the ranges that have entries which are not committed, be they durable or only placed.
func (e *Engine) PendingEnds() (ends []RangeEnd) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.owing {
		if r.end > r.committed {
			ends = append(ends, RangeEnd{r.st.id, r.epoch, r.end})
		}
	}
	return ends
}

// FlushPlaced is Flush for every entry that is placed when it is called.
func (e *Engine) FlushPlaced(sc *host.Scope) error {
	for ends := e.PendingEnds(); !e.areDurable(ends); {
		if err := e.h.Sleep(sc, durablePoll); err != nil {
			return err
		}
	}
	return e.Flush(sc)
}

// areDurable also holds for ranges whose entries will never be durable.
func (e *Engine) areDurable(ends []RangeEnd) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.dead != nil || !slices.ContainsFunc(ends, func(x RangeEnd) bool {
		st := e.streams[x.ID]
		return st != nil && slices.ContainsFunc(st.ranges, func(r *rangeLog) bool {
			return r.epoch == x.Epoch && !r.lost && r.durable < x.End
		})
	})
}
