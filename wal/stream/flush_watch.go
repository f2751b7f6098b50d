package stream

import (
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

const (
	// A PUT is overdue after backoff.Slow plus its transfer at overdueRate, in bytes per second. It also gets
	// overdueFactor times as long as the last one that succeeded, so that a slow link does not send everything twice.
	overdueRate   = 8 << 20
	overdueFactor = 3
	overdueCheck  = 100 * time.Millisecond
)

// watchFlush is the task "stream.flush.watch", which runs during a Flush. The store gives a PUT over a minute, which is
// more than a drain has. A hedge is no remedy here, because a body has one reader at a time.
func (u *pipeline) watchFlush(sc *host.Scope) error {
	for u.e.h.Sleep(sc, overdueCheck) == nil {
		if cancel := u.overdue(); cancel != nil {
			cancel() // the driver retries it like any failed PUT
		}
	}
	return nil
}

// overdue returns what cancels the PUT that all commits wait for, if it is overdue. A retry is never overdue, so an
// object gets through however slow the link is.
func (u *pipeline) overdue() (cancel func()) {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	if len(u.queue) == 0 || u.queue[0].err != nil {
		return nil
	}
	oldest := u.queue[0]
	transfer := time.Duration(oldest.body.size) * time.Second / overdueRate
	// A PUT that is still sending is not lost. Sending it again could take longer than a stop has left.
	progressed := max(oldest.began, host.Time(oldest.body.readAt.Load()))
	if u.e.h.Now().Sub(progressed) < max(backoff.Slow+transfer, overdueFactor*u.lastPut) {
		return nil
	}
	return oldest.cancel
}
