package stream

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore/confirm"
)

// This file uploads the WAL's entries. A plan is the content of one new object: some entries and checkpoints of many
// ranges, under one key. The driver is the task that holds Engine.uploading; it makes plans, starts their PUTs and
// commits the stored objects to metadata. A range is the part of a stream that one leader epoch wrote.

// pipeline overlaps the PUTs of several plans and hands them out for commit in the order they were made. Each plan
// continues its ranges where the previous one ended, so abandoning a plan abandons all later ones.
//
// The holder of Engine.uploading drives the pipeline. Each PUT runs in its own task, within the scope of the driver
// that started it; if that scope ends, the next driver retries the PUT. Engine.mu guards all fields. Only the driver
// changes queue, so it may read queue without the mutex.
type pipeline struct {
	e         *Engine
	queue     []*plan   // uncommitted, oldest first
	bytes     int64     // of records in queue
	running   int       // PUTs in flight
	flushes   int       // calls of Engine.Flush in progress
	storeFull bool      // a PUT failed for lack of space, and the oldest plan has not been stored since
	changed   host.Cond // a PUT ended, or another plan may be ready

	limit  putLimit
	busy   time.Duration // the time of all PUTs together, up to busyAt
	busyAt host.Time

	lastPut time.Duration // of the latest PUT that succeeded
}

// planning says whether the driver adds plans while it waits for the oldest PUT.
type planning uint8

const (
	// planWhenReady adds a plan as soon as enough records are pending.
	planWhenReady planning = iota
	// planAfterChange follows an attempt that found nothing to upload. The driver first waits for pipeline.changed,
	// because an immediate attempt would find nothing again and the driver would spin.
	planAfterChange
	// planNoMore follows a planning error. The driver waits only for the oldest PUT.
	planNoMore
)

// next returns the oldest plan once its object is stored, or nil if there is nothing to upload. While it waits, it
// starts further plans.
func (u *pipeline) next(sc *host.Scope, what scope) (*plan, error) {
	if len(u.queue) == 0 {
		if added, err := u.add(sc, what); !added {
			return nil, err
		}
	}
	head := u.queue[0]
	u.retryFailed(sc)
	state := planWhenReady
	for {
		ended, err := u.wait(sc, what, state)
		if err != nil {
			return nil, err
		}
		if ended {
			break
		}
		// Later plans also take the opening states of idle ranges, which would otherwise keep a busy WAL from being trimmed.
		// A planning error is ignored here, and reported if it recurs with an empty queue.
		added, err := u.add(sc, takeStates)
		switch {
		case err != nil:
			state = planNoMore
		case added:
			state = planWhenReady
		default:
			state = planAfterChange
		}
	}
	if head.put {
		return head, nil
	}
	err := fmt.Errorf("stream: put object %s: %w", head.key, cmp.Or(head.body.err, head.err))
	if u.obsolete(head) {
		err = errors.Join(err, u.abandon(sc))
	}
	return nil, err
}

// wait blocks until the oldest PUT has ended or, if state allows it, another plan is ready.
func (u *pipeline) wait(sc *host.Scope, what scope, state planning) (ended bool, err error) {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	for u.e.fenced == nil && u.queue[0].cancel != nil {
		if state == planWhenReady && u.ready(what) {
			return false, nil
		}
		if err := u.changed.Wait(sc, 0); err != nil {
			return false, err
		}
		if state == planAfterChange {
			state = planWhenReady
		}
	}
	return true, u.e.fenced
}

// ready reports whether another plan should join a non-empty queue. The caller must hold Engine.mu.
func (u *pipeline) ready(what scope) bool {
	// No plan may follow one whose PUT failed, or one that had to leave ranges out.
	troubled := func(p *plan) bool { return p.err != nil || p.left != nil }
	if len(u.queue) == 0 || len(u.queue) >= u.depth() || slices.ContainsFunc(u.queue, troubled) {
		return false
	}
	enough := u.usualBytes()
	if what == takeStates && u.queue[len(u.queue)-1].bytes >= enough {
		enough = 1 // the remainder of a flush
	}
	return u.e.pending-u.bytes >= enough
}

// depth is how many PUTs may overlap. The caller must hold Engine.mu.
func (u *pipeline) depth() int {
	return min(u.limit.puts, u.plansInWindow())
}

// usualBytes is the size of an object under sustained writes. The caller must hold Engine.mu.
func (u *pipeline) usualBytes() int64 {
	return min(u.e.cfg.UploadBytes, u.e.cfg.ObjectBytes, u.limit.objectBytes(), u.e.windowPlanBytes())
}

// objectBytes bounds one plan, so that a backlog is spread over all PUTs. The caller must hold Engine.mu.
func (u *pipeline) objectBytes() int64 {
	most, usual := u.e.cfg.ObjectBytes, u.usualBytes()
	share := min(most/int64(u.limit.puts), u.limit.objectBytes())
	return min(most, max(usual+usual/4, share), u.e.windowPlanBytes())
}

// add makes a plan, queues it and starts its PUT. It reports false if there is nothing to upload or planning failed.
func (u *pipeline) add(sc *host.Scope, what scope) (bool, error) {
	u.e.moveWindow(sc) // more may have been evicted since the upload began
	p, err := u.e.makePlan(sc, what)
	if p == nil {
		return false, err
	}
	p.added = u.e.h.Now()
	u.setQueue(append(u.queue, p))
	u.start(sc, p)
	return true, nil
}

func (u *pipeline) setQueue(queue []*plan) {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	// A range that has left Engine.owing would otherwise stay marked, and get no checkpoint without new records.
	for _, p := range u.queue {
		for i := range p.parts {
			p.parts[i].r.queued = false
		}
	}
	u.queue = slices.Clone(queue)
	u.repin()
}

// repin recomputes from the queue how far each range is planned, and the oldest WAL position that a PUT may still read.
// The WAL is not trimmed past that position. The caller must hold Engine.mu.
func (u *pipeline) repin() {
	u.e.pin, u.bytes = noPin, 0
	for _, r := range u.e.owing {
		r.sent, r.queued = 0, false
	}
	for _, p := range u.queue {
		u.e.pin, u.bytes = min(u.e.pin, p.pin), u.bytes+p.bytes
		for i := range p.parts {
			p.parts[i].r.sent, p.parts[i].r.queued = p.parts[i].end, true
		}
	}
}

// retryFailed starts failed PUTs again, with the same keys and bytes. A PUT that timed out is retried only when its
// plan is the oldest: on a slow link, PUTs that share the bandwidth would all miss their deadlines again.
func (u *pipeline) retryFailed(sc *host.Scope) {
	for i, p := range u.queue {
		u.e.mu.Lock()
		failed := p.cancel == nil && !p.put && i < u.depth() && (i == 0 || !p.slow)
		u.e.mu.Unlock()
		if !failed {
			continue
		}
		if u.obsolete(p) {
			return
		}
		u.start(sc, p)
	}
}

// start begins one attempt to store p, in a new task. The PUT is conditional: if the key already holds different bytes,
// a copy of this broker is running, and the engine stops committing (rule 41).
func (u *pipeline) start(sc *host.Scope, p *plan) {
	e := u.e
	sc, cancel := sc.Child(0)
	e.mu.Lock()
	u.addRunning(1)
	p.cancel, p.began, p.busyBefore = cancel, u.busyAt, u.busy
	e.mu.Unlock()
	e.h.Go(sc, "stream.put", func(sc *host.Scope) {
		defer cancel()
		err := e.putConfirmed(sc, p)
		if err == nil && host.Buggify(e.h, "stream.put.again") {
			err = errUnheard
		}
		u.finish(p, err, errors.Is(err, host.ErrTimeout) && sc.Err() == nil)
	})
}

// addRunning changes the number of PUTs in flight, after it has brought busy up to date. The caller must hold
// Engine.mu.
func (u *pipeline) addRunning(n int) {
	now := u.e.h.Now()
	u.busy += time.Duration(u.running) * now.Sub(u.busyAt)
	u.busyAt = now
	u.running += n
}

// clonedError says that another process has stored an object under one of this broker's keys. It also wraps ErrFenced,
// so it ends all commits.
type clonedError struct{ error }

func (e clonedError) Unwrap() []error { return []error{e.error, ErrFenced} }

// finish records the outcome of a PUT and wakes the driver. The PUT's own task calls it. slow says that the PUT missed
// the store's deadline.
func (u *pipeline) finish(p *plan, err error, slow bool) {
	e := u.e
	e.mu.Lock()
	defer e.mu.Unlock()
	p.cancel, p.put, p.err, p.slow = nil, err == nil, err, slow
	u.addRunning(-1)
	e.stats.Puts++
	if err != nil {
		probe.Hit(probe.StreamPutAgain)
		e.stats.PutErrors++
		u.limit.reset()
		u.storeFull = u.storeFull || errors.Is(err, host.ErrNoSpace) && e.pending > 0
	} else {
		e.stats.PutBytes += uint64(p.body.size)
		u.lastPut = u.busyAt.Sub(p.began)
		u.storeFull = u.storeFull && p != u.queue[0]
		if p.bytes >= u.usualBytes()/2 { // a small PUT shows only the store's latency
			u.limit.observe(p.body.size, u.busyAt.Sub(p.began), u.busy-p.busyBefore)
		}
	}
	u.changed.Broadcast()
}

// obsolete reports whether a plan whose PUT failed must be replaced instead of retried: its bytes cannot be read, the
// store has altered its object, or the store is full and the plan holds records of a deleted stream.
func (u *pipeline) obsolete(p *plan) bool {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	err := p.body.err
	return lost(err) || errors.Is(err, errMoved) || errors.Is(err, host.ErrIO) ||
		errors.Is(p.err, confirm.ErrAltered) ||
		errors.Is(p.err, host.ErrNoSpace) && slices.ContainsFunc(p.parts, func(pt part) bool { return pt.r.st.gone })
}

// abandon drops all plans and tells metadata that their keys will never be committed. No commit has been proposed for
// any of them.
func (u *pipeline) abandon(sc *host.Scope) error {
	if err := cmp.Or(u.stop(sc), u.fenced()); err != nil {
		return err // giving up the key of a foreign object would make that object garbage
	}
	probe.Hit(probe.StreamKeyGivenUp)
	plans := u.queue
	// Empty the queue first, whatever the outcome below: a key that may have been given up must never be committed.
	u.setQueue(nil)
	u.e.trim()
	// A full store cannot wait for the collector's next sweep, and one that keeps altering objects would fill up.
	urgent := errors.Is(plans[0].err, host.ErrNoSpace) || errors.Is(plans[0].err, confirm.ErrAltered)
	var errs error
	for _, p := range plans {
		err := u.e.cat.GiveUp(sc, p.seq)
		if err == nil && p.put && urgent {
			err = u.e.store.Delete(sc, p.key)
		}
		if err != nil {
			errs = errors.Join(errs, fmt.Errorf("stream: abandon object %s: %w", p.key, err))
		}
	}
	return errs
}

// stop cancels all PUTs and waits for their tasks.
func (u *pipeline) stop(sc *host.Scope) error {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	for u.running > 0 {
		for _, p := range u.queue {
			if p.cancel != nil {
				p.cancel()
			}
		}
		if err := u.changed.Wait(sc, 0); err != nil {
			return err
		}
	}
	return nil
}

// fenced returns why the engine commits nothing any more, or nil.
func (u *pipeline) fenced() error {
	u.e.mu.Lock()
	defer u.e.mu.Unlock()
	return u.e.fenced
}
