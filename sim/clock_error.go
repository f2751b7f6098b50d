package sim

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// ClockError bounds how wrong a machine's clocks have been, so that an oracle can excuse as much as a clock fault
// explains and no more.
type ClockError struct {
	Ahead, Behind time.Duration // of the wall clock, against the world's; neither is negative
	Drift         int64         // of the monotonic clock, in parts per million either way; a million if it stood still
}

// Union returns the bounds that hold for both.
func (e ClockError) Union(other ClockError) ClockError {
	return ClockError{max(e.Ahead, other.Ahead), max(e.Behind, other.Behind), max(e.Drift, other.Drift)}
}

// clockLog has an entry for each past period between two changes of a machine's clocks.
type clockLog []clockPeriod

type clockPeriod struct {
	ClockError
	until host.Time
}

// ClockError returns the bounds for the time from since until now.
func (m *Machine) ClockError(since host.Time) ClockError {
	e := m.currentClockError()
	for _, period := range m.clockLog {
		if period.until >= since {
			e = e.Union(period.ClockError)
		}
	}
	return e
}

func (m *Machine) currentClockError() ClockError {
	e := ClockError{
		Ahead:  max(0, m.wallOffset+max(0, m.strobe.by)),
		Behind: -m.wallOffset - min(0, m.strobe.by),
		Drift:  max(m.ppm, -m.ppm),
	}
	if m.wallStill > 0 {
		e.Behind += m.w.now.Sub(m.wallStill)
	}
	e.Behind = max(0, e.Behind)
	if m.still {
		e.Drift = 1_000_000
	}
	return e
}

// Wall returns the time that a correct wall clock shows.
func (w *World) Wall() time.Time { return w.cfg.Epoch.Add(w.now.Sub(0)) }

// logClocks must precede each change of the machine's clocks.
func (m *Machine) logClocks() {
	m.clockLog = append(m.clockLog, clockPeriod{m.currentClockError(), m.w.now})
}
