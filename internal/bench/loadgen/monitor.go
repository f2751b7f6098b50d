package loadgen

import "time"

// monitor takes the samples of a run, reports its progress, begins and ends its window, and builds and drains its
// backlog.
type monitor struct {
	plan              *Plan
	rec               *Recorder
	interval          time.Duration
	samples           []Sample
	sampled, reported *cursor // reported is nil without Plan.Progress
	maxBacklog        int64
	backlogBuilt      bool
	windowBegun       bool
	windowEnded       func() // the result of Plan.OnWindow, until it has been called
}

func newMonitor(plan *Plan, rec *Recorder) *monitor {
	m := &monitor{
		plan: plan, rec: rec, sampled: rec.newCursor(),
		interval: max(min(time.Second, plan.Duration/20), (plan.Warmup+plan.Duration)/maxSamples),
	}
	if plan.Progress != nil {
		m.reported = rec.newCursor()
	}
	if plan.IsWarm == nil {
		m.setWindow(plan.Warmup)
	}
	return m
}

// setWindow leaves the end open while a backlog has yet to be built and drained.
func (m *monitor) setWindow(from time.Duration) {
	m.rec.warmup.Store(int64(from))
	if m.plan.BacklogBytes == 0 {
		m.rec.end.Store(int64(from + m.plan.Duration))
	}
}

func (m *monitor) step() {
	if m.rec.warmupTime() == never && m.rec.now() >= m.plan.Warmup && m.plan.IsWarm() {
		m.setWindow(m.rec.now())
	}
	now := m.rec.now()
	if m.plan.Progress != nil && now-m.reported.at >= time.Second {
		m.plan.Progress(m.sample(m.reported))
	}
	if now-m.sampled.at >= m.interval {
		m.samples = append(m.samples, m.sample(m.sampled))
	}
	if now < m.rec.warmupTime() {
		return
	}
	if !m.windowBegun && m.plan.OnWindow != nil {
		m.windowEnded = m.plan.OnWindow()
	}
	m.windowBegun = true
	backlog := m.rec.backlog()
	m.maxBacklog = max(m.maxBacklog, backlog)
	if end := m.rec.endTime(); end == never {
		m.stepBacklog(now, backlog)
	} else if now >= end {
		m.endWindow()
	}
}

func (m *monitor) endWindow() {
	if m.windowEnded != nil {
		m.windowEnded()
		m.windowEnded = nil
	}
}

func (m *monitor) sample(from *cursor) Sample {
	s := m.rec.sample(from)
	if m.rec.now() < m.rec.endTime() {
		s.TargetRate = m.plan.Rate.At(s.Second)
	}
	return s
}

// stepBacklog pauses the consumers until the backlog has its size, and sets the end of the run once it has drained.
func (m *monitor) stepBacklog(now time.Duration, backlog int64) {
	const caughtUp = 1000 // records; under load the backlog is never zero
	wanted := m.plan.BacklogBytes / int64(m.plan.messageSize())
	if !m.backlogBuilt {
		m.backlogBuilt = backlog >= wanted
		m.rec.paused.Store(!m.backlogBuilt)
	} else if float64(backlog) <= max(caughtUp, (1-m.plan.DrainRatio)*float64(wanted)) {
		m.rec.end.Store(int64(now + m.plan.Duration))
	}
}
