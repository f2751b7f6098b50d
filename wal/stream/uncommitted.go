package stream

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

// UploadUncommitted stores the durable records that wait behind an unanswered commit, so that a restore finds them in
// the bucket. It commits nothing, and the records stay in the WAL. If the oldest upload is not stored yet, the store is
// the obstacle and not the commit, and it does nothing. Appends must have stopped, and only Close may follow.
//
// A broker calls it while it stops without a controller quorum, after its last Flush has timed out.
func (e *Engine) UploadUncommitted(sc *host.Scope) error {
	u := &e.uploads
	if !u.blockedByCommit() {
		return nil
	}
	if e.tasks != nil {
		e.tasks.Cancel() // the upload loop holds e.uploading until its commit is answered
	}
	if err := e.uploading.Acquire(sc, 1); err != nil {
		return err
	}
	defer e.uploading.Release(1)
	for i := 0; ; i++ {
		if i == len(u.queue) {
			if i > 0 && u.queue[i-1].left != nil {
				return u.queue[i-1].left // as in ready: no plan follows one that left ranges out
			}
			if added, err := u.add(sc, takeData); !added {
				return err
			}
		}
		if err := u.store(sc, u.queue[i]); err != nil {
			return err
		}
	}
}

// blockedByCommit reports whether the oldest plan is stored and later records are not.
func (u *pipeline) blockedByCommit() bool {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	if len(u.queue) == 0 || !u.queue[0].put || u.e.fenced != nil {
		return false
	}
	return u.e.pending > u.bytes || slices.ContainsFunc(u.queue, func(p *plan) bool { return !p.put })
}

// store waits for the PUT of a queued plan. It retries a failed PUT until the plan is obsolete or sc ends.
func (u *pipeline) store(sc *host.Scope, p *plan) error {
	retry := backoff.Exponential{Min: u.e.cfg.RetryMin, Max: u.e.cfg.RetryMax}
	for {
		if err := u.awaitPut(sc, p); err != nil || p.put {
			return err
		}
		if u.obsolete(p) || u.e.h.Sleep(sc, retry.Next()) != nil {
			return fmt.Errorf("stream: put object %s: %w", p.key, cmp.Or(p.body.err, p.err))
		}
		u.start(sc, p)
	}
}

// awaitPut blocks until p has no PUT in flight.
func (u *pipeline) awaitPut(sc *host.Scope, p *plan) error {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	for p.cancel != nil {
		if err := u.changed.Wait(sc, 0); err != nil {
			return err
		}
	}
	return u.e.fenced
}
