package stream

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
)

// uploadLoop is the task "stream.upload".
func (e *Engine) uploadLoop(sc *host.Scope) error {
	retry := backoff.Exponential{Min: e.cfg.RetryMin, Max: e.cfg.RetryMax}
	for {
		what, err := e.await(sc)
		if err != nil {
			return nil // closed, or dead: Rescue uploads the rest
		}
		e.trying(true)
		done, err := e.upload(sc, what)
		if err == nil || done { // an object without what could not be read is one
			e.trying(false)
		}
		switch {
		case errors.Is(err, ErrFenced):
			return nil
		case err == nil && done:
			retry.Reset()
			continue
		}
		if err := e.doze(sc, retry.Next(), err); err != nil {
			return nil
		}
	}
}

// trying notes that an upload is due and tried, or that none is.
func (e *Engine) trying(yes bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch {
	case !yes:
		e.tried = 0
	case e.tried == 0:
		e.tried = e.h.Now()
	}
}

// doze waits out a failure, or a moment in which nothing could be taken.
func (e *Engine) doze(sc *host.Scope, wait time.Duration, why error) error {
	if why != nil && sc.Err() == nil {
		e.h.Log().Warn("stream: upload failed; retrying", "store", e.store.Name(), "wait", wait, "error", why)
	}
	return e.h.Sleep(sc, wait)
}

// await waits until something is due to be uploaded and says what.
func (e *Engine) await(sc *host.Scope) (scope, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for {
		if e.closed || e.dead != nil || e.fenced != nil {
			return 0, ErrClosed
		}
		if e.full() || e.entries >= e.cfg.MaxEntries {
			e.giveUpPinning()
		}
		if e.full() {
			e.looked = e.newest
			if e.pinned() {
				if e.pending == 0 {
					probe.Hit(probe.StreamStatePins)
				}
				return takeStates, nil
			}
			if e.pending > 0 && e.newest-e.planned > e.ringBytes/32 {
				return takeStates, nil
			}
		}
		if slices.ContainsFunc(e.owing, (*rangeLog).blocksAppends) || e.idle.durableBelow(e.statesDueBelow) {
			return takeStates, nil
		}
		if e.statesBlockTrim((*frameRef).uploaded) {
			return takeStates, nil
		}
		wake, due := e.due(e.h.Now())
		if due {
			return takeData, nil
		}
		e.asleep = wake
		if err := e.work.Wait(sc, wake); err != nil && !(errors.Is(err, host.ErrTimeout) && sc.Err() == nil) {
			return 0, err
		}
	}
}

// due reports whether to upload now, or else when to look again, 0 = when told.
func (e *Engine) due(now host.Time) (host.Time, bool) {
	if e.pending > 0 && host.Buggify(e.h, "stream.upload.now") {
		return 0, true
	}
	if len(e.uploads.queue) > 0 || e.enoughPending() || e.pending > 0 && e.entries >= e.cfg.MaxEntries {
		return 0, true
	}
	mark := host.Time(0) // when a hole is to be told, if one is
	if slices.ContainsFunc(e.owing, (*rangeLog).untold) {
		if now >= e.tellAt {
			return 0, true
		}
		mark = e.tellAt
	}
	if e.pending == 0 {
		return mark, false
	}
	if e.oldest == 0 {
		return 0, true // found by recovery: owed ranges go first
	}
	at := e.oldest.Add(e.cfg.UploadAge)
	if sealed := e.firstSealed(); sealed != 0 {
		at = min(at, sealed.Add(e.cfg.OwedAge))
	}
	if mark != 0 && mark < at {
		return mark, false
	}
	return at, now >= at
}

// enoughPending reports whether the pending entries warrant an upload, by their size or because they take half the
// index.
func (e *Engine) enoughPending() bool {
	return e.pending >= e.cfg.UploadBytes || e.pending > 0 && e.unsent > e.cfg.MaxEntries/2
}

// untold tells that metadata does not know of r's hole yet.
func (r *rangeLog) untold() bool { return r.hole != nil && !r.marked && !r.unproven }

// full tells that the ring is more than half full.
func (e *Engine) full() bool { return e.newest-min(e.newest, e.trimmed) > e.ringBytes/2 }

// pinned tells that an opening state that lies half a ring back waits for a checkpoint of its range. Only that is
// acted upon at once, so that a range that cannot be committed does not make for many small objects.
func (e *Engine) pinned() bool {
	for _, r := range e.owing {
		if r.idleState() && r.state.Frame+e.ringBytes/2 < e.newest {
			return true
		}
	}
	return e.idle.durableBelow(e.newest - min(e.newest, e.ringBytes/2))
}

// idleState tells that r owes a checkpoint even without records: for its opening state, or on request.
func (r *rangeLog) idleState() bool {
	return (r.stateDue && r.stated || r.awaitsCheckpoint || r.checkpointDue()) && !r.refused && r.hole == nil
}

// upload takes the oldest plan as far as it goes. It reports false when there was nothing to do.
func (e *Engine) upload(sc *host.Scope, what scope) (bool, error) {
	if err := e.uploading.Acquire(sc, 1); err != nil {
		return false, err
	}
	defer e.uploading.Release(1)
	if err := e.uploads.fenced(); err != nil {
		return false, err
	}
	e.moveWindow(sc)
	untold := e.markHoles(sc)
	if errors.Is(untold, ErrFenced) {
		return false, e.fatal(untold)
	}
	p, err := e.uploads.next(sc, what)
	if p == nil {
		return false, e.fatal(cmp.Or(err, untold))
	}
	verdicts, err := e.commit(sc, p)
	if err != nil {
		return false, e.fatal(fmt.Errorf("stream: commit object %s: %w", p.key, err))
	}
	if len(verdicts) != len(p.parts) {
		return false, fmt.Errorf("stream: commit of object %s: %d results for %d entries",
			p.key, len(verdicts), len(p.parts))
	}
	e.settle(p, verdicts)
	e.uploads.setQueue(e.uploads.queue[1:])
	e.trim()
	if p.bytes < e.cfg.UploadBytes {
		return true, p.left // what was left out stays due, and would have each few records make an object
	}
	return true, nil
}

// commit proposes p until its verdicts are there.
func (e *Engine) commit(sc *host.Scope, p *plan) ([]Verdict, error) {
	if host.Buggify(e.h, "stream.commit.late") {
		if err := e.h.Sleep(sc, e.cfg.RetryMin); err != nil {
			return nil, err
		}
	}
	c := e.commitOf(p)
	verdicts, err := e.cat.Commit(sc, c)
	if err == nil && host.Buggify(e.h, "stream.commit.again") {
		return nil, errUnheard
	}
	if err == nil && e.cfg.Uploaded != nil {
		e.cfg.Uploaded(p.added, c)
	}
	return verdicts, err
}

// errUnheard is the error of a call whose answer the simulator takes for lost: it is made again.
var errUnheard = errors.New("stream: no response")

// fatal passes err on and, when it says that this epoch is fenced, ends all committing.
func (e *Engine) fatal(err error) error {
	if !errors.Is(err, ErrFenced) {
		return err
	}
	e.mu.Lock()
	first := e.fenced == nil
	e.fenced = err
	e.mu.Unlock()
	if first && e.cfg.Fatal != nil {
		e.cfg.Fatal(err)
	}
	return err
}

func (e *Engine) commitOf(p *plan) Commit {
	durable := e.log.Durable()
	e.mu.Lock()
	defer e.mu.Unlock()
	c := Commit{Seq: p.seq, Key: p.key, Size: p.body.size, CRC: p.body.crc, Trim: e.trimmed, Durable: durable}
	for i := range p.parts {
		pt := &p.parts[i]
		ce := CommitEntry{ID: pt.r.st.id, Epoch: pt.r.epoch, Start: pt.start, End: pt.end, MaxTimestamp: minTimestamp}
		ce.CheckpointBytes, ce.NoCheckpoint = int64(len(pt.state)), pt.state == nil
		ce.Stable = pt.stable
		if len(pt.entries) > 0 {
			ce.FirstTimestamp = pt.entries[0].maxTs
		}
		for j := range pt.entries {
			ce.Bytes += int64(pt.entries[j].at.Len)
			ce.MaxTimestamp = max(ce.MaxTimestamp, pt.entries[j].maxTs)
		}
		c.Entries = append(c.Entries, ce)
	}
	return c
}

// settle acts on the applied verdicts, entry by entry.
func (e *Engine) settle(p *plan, verdicts []Verdict) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.stats.Commits++
	e.pressure.observe(p)
	//guard:stays release waiting appends would otherwise sit out delays that the freed space has made needless
	e.pressure.release()
	for i := range p.parts {
		pt := &p.parts[i]
		r := pt.r
		e.stats.Verdicts[verdicts[i]%(Refused+1)]++
		switch verdicts[i] {
		case Accepted, Already:
			if verdicts[i] == Already {
				probe.Hit(probe.StreamCommitAlready)
			}
			invariant.Check(pt.start <= max(r.discharged, r.st.logStart), invariant.CommitContiguous,
				"stream %d epoch %d: [%d, %d) committed after %d", r.st.id, r.epoch, pt.start, pt.end, r.discharged)
			r.committed = max(r.committed, pt.end)
			e.discharge(r, pt.end)
			e.dischargeState(r)
			if pt.state != nil {
				r.checkpointed = max(r.checkpointed, pt.end)
			}
			if r.sealed() && pt.end == r.end { // others go on with the partition
				r.shadow = nil
			}
		case Gone:
			probe.Hit(probe.StreamCommitGone)
			r.checkpointWanted = 0
			// The records are gone, but the object's checkpoint is not referred to: the opening state in
			// the log stays owed until another commit, or until the stream is dropped.
			if e.discharge(r, pt.end); pt.start == pt.end {
				e.dischargeState(r)
			}
		default:
			e.refuseLocked(r, fmt.Errorf("the controller returned %s for [%d, %d) of object %s",
				verdicts[i], pt.start, pt.end, p.key))
		}
		r.st.prune()
	}
	e.recount()
}

// refuse stops committing a range until restart: something contradicts itself, and trimming would lose it.
func (e *Engine) refuse(r *rangeLog, why error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.refuseLocked(r, why)
	r.stateless = r.refused && lost(why)
	r.needsObject = r.stateless && ObjectDamaged(why)
}

func (e *Engine) refuseLocked(r *rangeLog, why error) {
	if r.refused || r.st.gone {
		return
	}
	probe.Hit(probe.StreamRangeRefused)
	e.stick(r, func() { r.refused = true })
	e.stats.RefusedRanges++
	e.room.Broadcast()
	e.h.Log().Error("stream: range cannot be committed; it stays in the WAL and blocks trimming",
		"stream", uint64(r.st.id),
		"epoch", int32(r.epoch), "committed", r.committed, "error", why)
}

// markHoles tells metadata of new holes. One that it does not take keeps no other from being told, and no
// record from being uploaded: it is told again later.
func (e *Engine) markHoles(sc *host.Scope) (first error) {
	for _, hole := range e.unmarked() {
		err := e.cat.MarkHole(sc, hole)
		if err != nil {
			probe.Hit(probe.StreamHoleUntold)
			first = cmp.Or(first, fmt.Errorf("stream: record lost offsets of stream %d: %w", hole.ID, err))
		}
		if errors.Is(err, ErrFenced) || sc.Err() != nil {
			return first
		}
		e.told(hole, err == nil)
	}
	return first
}

// told notes whether metadata knows of hole now.
func (e *Engine) told(hole HoleError, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !known {
		e.tellAt = e.h.Now().Add(e.cfg.RetryMax)
	}
	for _, r := range e.owing {
		if r.hole != nil && *r.hole == hole {
			r.marked = r.marked || known
		}
	}
}

func (e *Engine) unmarked() (holes []HoleError) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.owing {
		if r.untold() {
			holes = append(holes, *r.hole)
		}
	}
	return holes
}

// Flush uploads and commits everything that is durable when it is called, opening states included, and
// repeats what fails until sc ends. ErrRefused when all is done but what cannot be.
func (e *Engine) Flush(sc *host.Scope) error {
	target := e.log.Durable()
	e.uploads.addFlushes(1)
	defer e.uploads.addFlushes(-1)
	watch := host.NewGroup(e.h, sc)
	watch.Go("stream.flush.watch", e.uploads.watchFlush)
	defer watch.Cancel()
	retry := backoff.Exponential{Min: e.cfg.RetryMin, Max: e.cfg.RetryMax}
	for e.owes(target) {
		done, err := e.upload(sc, takeStates)
		if errors.Is(err, ErrFenced) || sc.Err() != nil {
			return err
		}
		if err == nil && !done {
			break // the rest cannot be committed
		}
		if err == nil {
			retry.Reset()
			continue
		}
		if e.doze(sc, retry.Next(), err) != nil {
			return err
		}
	}
	return e.refused()
}

// Rescue is what the owner of a dead log calls before it exits: everything known durable is uploaded from
// the slabs, or from the log where it can still be read, and committed. Nothing is trimmed.
func (e *Engine) Rescue(sc *host.Scope) error {
	e.mu.Lock()
	e.rescue = e.h.Now()
	e.mu.Unlock()
	return e.Flush(sc)
}

// owes tells whether something below target can still be committed.
func (e *Engine) owes(target wal.Position) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.owing {
		if r.refused {
			continue
		}
		i := r.find(r.discharged)
		if i < len(r.entries) && r.entries[i].end() <= r.stop() && r.entries[i].at.Frame < target {
			return true
		}
		if r.idleState() && r.state.Frame < target || r.blocksAppends() || r.untold() {
			return true
		}
	}
	return e.idle.durableBelow(target)
}

func (e *Engine) refused() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range e.owing {
		if r.refused {
			return fmt.Errorf("%w: stream %d epoch %d from offset %d; see the broker log",
				ErrRefused, r.st.id, r.epoch, r.committed)
		}
		if r.hole != nil {
			return fmt.Errorf("%w: %w", ErrRefused, r.hole)
		}
	}
	return nil
}
