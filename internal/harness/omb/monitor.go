package omb

import "time"

// monitor takes the samples of a run, reports its progress, and builds and drains its backlog.
type monitor struct {
	run               *run
	interval          time.Duration
	samples           []Sample
	sampled, reported *cursor // reported is nil without Plan.Progress
	maxBacklog        int64
	backlogBuilt      bool
}

func newMonitor(r *run) *monitor {
	w := r.Workload
	m := &monitor{
		run: r, interval: max(min(time.Second, w.Duration/20), (w.Warmup+w.Duration)/maxSamples),
		sampled: r.recorder.newCursor(),
	}
	if r.Progress != nil {
		m.reported = r.recorder.newCursor()
	}
	return m
}

func (m *monitor) step() {
	r := m.run
	now := r.recorder.now()
	if r.Progress != nil && now-m.reported.at >= time.Second {
		r.Progress(m.sample(m.reported))
	}
	if now-m.sampled.at >= m.interval {
		m.samples = append(m.samples, m.sample(m.sampled))
	}
	if now < r.Workload.Warmup {
		return
	}
	backlog := r.recorder.backlog()
	if m.maxBacklog = max(m.maxBacklog, backlog); r.recorder.endTime() == never {
		m.stepBacklog(now, backlog)
	}
}

func (m *monitor) sample(from *cursor) Sample {
	s := m.run.recorder.sample(from)
	if m.run.recorder.now() < m.run.recorder.endTime() {
		s.TargetRate = m.run.Workload.Rate.at(s.Second)
	}
	return s
}

// stepBacklog pauses the consumers until the backlog has its size, and sets the end of the run once it has drained.
func (m *monitor) stepBacklog(now time.Duration, backlog int64) {
	const caughtUp = 1000 // records; under load the backlog is never zero
	r, w := m.run, m.run.Workload
	wanted := w.BacklogBytes / int64(w.MessageSize)
	if !m.backlogBuilt {
		m.backlogBuilt = backlog >= wanted
		r.paused.Store(!m.backlogBuilt)
	} else if float64(backlog) <= max(caughtUp, (1-w.DrainRatio)*float64(wanted)) {
		r.recorder.end.Store(int64(now + w.Duration))
	}
}
