package wal

import (
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// commitDelay records that the commit task is holding back the filling frame, because the commit policy says that the
// frame is not due yet. A frame is the unit of one write and sync, and the filling frame is the one that takes appends.
//
// Appending tasks read it to decide whether to wake the commit task. Without that wake-up, an urgent entry, or an
// append that waits for space, would sit out the whole delay. Log.mu guards it, and only the commit task writes it.
type commitDelay struct {
	since host.Time // when the filling frame could have been committed
	until host.Time // 0 = the commit task is not waiting for the policy
}

func (f *frame) backlog() backlog { return backlog{len(f.entries), f.end - headerSize} }

// delayFill reports whether the policy delays the filling frame, which has entries. Called with l.mu held.
func (l *Log) delayFill() bool {
	due := l.pacer.due(l.fill.backlog())
	// Never delay while the log closes, while the frame has an urgent entry, or while appends wait in line for space.
	if due == 0 || l.closing || l.fill.urgent || l.line.len() > 0 {
		return false
	}
	now := l.h.Now()
	if now >= due {
		return false
	}
	if l.delay.until == 0 {
		l.delay.since = now
		l.probeDelay(due)
	}
	l.delay.until = due
	return true
}

// probeDelay records which rule delays the filling frame until due.
func (l *Log) probeDelay(due host.Time) {
	switch {
	case due == l.pacer.rateDue():
		probe.Hit(probe.WalDelayedByRate)
	case l.pacer.policy.Adaptive:
		probe.Hit(probe.WalDelayedAdaptively)
	default:
		probe.Hit(probe.WalDelayedByTime)
	}
}

// beginCommit ends the delay, if there was one. Called with l.mu held.
func (l *Log) beginCommit() {
	l.pacer.begin()
	if l.delay.until != 0 {
		l.stats.Delayed++
		l.stats.DelayTime += l.pacer.began.Sub(l.delay.since)
		l.delay = commitDelay{}
	}
}

// noteAppend tells the policy of a new entry, and wakes the commit task if that shortens its delay. Called with l.mu
// held.
func (l *Log) noteAppend() {
	fill := l.fill.backlog()
	l.pacer.appended(fill)
	if l.delay.until != 0 && (l.fill.urgent || l.pacer.due(fill) < l.delay.until) {
		l.poke()
	}
}

// interruptDelay wakes the commit task if it is waiting for the policy, so that it decides again whether the filling
// frame is due. Called with l.mu held.
func (l *Log) interruptDelay() {
	if l.delay.until != 0 {
		l.poke()
	}
}

// wakeAt returns when the idle commit task must wake up: at the end of the policy's delay or when the superblock write
// is due, whichever comes first. In the argument and in the result, 0 means never.
func (l *Log) wakeAt(superblock host.Time) host.Time {
	if until := l.delay.until; until != 0 && (superblock == 0 || until < superblock) {
		return until
	}
	return superblock
}
