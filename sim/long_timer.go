package sim

import (
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
)

var _ longtimer.Simulator = (*simHost)(nil)

// waitsPerExpiry spaces the injected expiries of one timer in one process, so that clients still make progress.
const waitsPerExpiry = 50

// StartTimer implements longtimer.Simulator. A shortened timer counts as fired if some wait ends at its deadline.
func (h *simHost) StartTimer(t longtimer.Timer, length time.Duration) time.Duration {
	short := h.inc.w.shortTimer(string(t))
	if short == 0 || short >= length {
		return length
	}
	if h.inc.shortTimers == nil {
		h.inc.shortTimers = map[host.Time]longtimer.Timer{}
	}
	h.inc.shortTimers[h.inc.now().Add(short)] = t
	return short
}

// TimerPassed implements longtimer.Simulator.
func (h *simHost) TimerPassed(t longtimer.Timer, elapsed, length time.Duration) bool {
	if short := h.inc.w.shortTimer(string(t)); short > 0 {
		length = min(length, short)
	}
	if elapsed < length {
		return false
	}
	h.inc.w.timerFired(t)
	return true
}

// InjectExpiry implements longtimer.Simulator.
func (h *simHost) InjectExpiry(t longtimer.Timer) bool {
	short := h.inc.w.shortTimer(string(t))
	if short == 0 {
		return false
	}
	if h.inc.timerWaits == nil {
		h.inc.timerWaits = map[longtimer.Timer]int64{}
	}
	h.inc.timerWaits[t]++
	if h.inc.timerWaits[t]%waitsPerExpiry != 0 {
		return false
	}
	h.inc.w.timerFired(t)
	return true
}

// timedOut is called when a wait has reached its deadline.
func (inc *incarnation) timedOut(deadline host.Time) {
	if t, isShort := inc.shortTimers[deadline]; isShort {
		delete(inc.shortTimers, deadline)
		inc.w.timerFired(t)
	}
}

func (w *World) timerFired(t longtimer.Timer) {
	if w.cfg.OnTimer != nil {
		w.cfg.OnTimer(string(t))
	}
}
