package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/broker/internal/replica/retention"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
)

const (
	retentionScanTasks = 16
	// retentionTimeout bounds the scans of one batch of partitions, and then its trim. The next pass resumes them.
	retentionTimeout = 20 * time.Second
	// futureWarningMs is how far ahead of the clock a timestamp must be for a warning that it delays retention.
	futureWarningMs = 3_600_000
)

// retentionLimits returns a topic's limits, with the cluster's defaults.
func (t *Topic) retentionLimits(settings *clustersettings.Effective) retention.Limits {
	c := t.config.Config
	if t.config.cluster != settings { // the trim names the version of settings, so it must use their defaults
		c = topicconfig.Resolve(t.Configs, topicconfig.ServerDefaults(settings))
	}
	return retention.Limits{
		Ms: c.RetentionMs, Bytes: c.RetentionBytes, FromArrival: c.LogAppendTime, AheadMaxMs: c.AheadMaxMs(),
	}
}

// partRetention is the retention task's state for one partition.
type partRetention struct {
	tracker *retention.Tracker
	warned  bool // about a future timestamp

	// These are as of the current pass.
	limits        retention.Limits
	configVersion uint64 // of the topic settings that limits come from
	view          retention.View
	held          int64 // the offset that no trim may exceed (rule 115)
}

// retentionTask is the task "broker.retention". It enforces retention.ms and retention.bytes on the record partitions
// that this broker leads, and expires idle producers. The logs of coordinators, such as the offsets topic, are not
// Partitions, so it never trims them.
//
// Each trim names the versions of the topic's and the cluster's settings that it was decided under, so a delayed trim
// cannot enforce a limit that has since been raised (rules 36 and 58). The task passes the compacted partitions that it
// visits on to the compaction task, and starts that task when it meets the first.
type retentionTask struct {
	ps    *Partitions
	every time.Duration
	log   *expiryLog

	settings   *clustersettings.Effective // of the current pass
	compacting bool                       // the compaction task has been started
	trims      trimWatch
}

func (r *retentionTask) run(sc *host.Scope) error {
	ps := r.ps
	for ps.h.Sleep(sc, r.every) == nil && !ps.sup.Draining() {
		r.adopt(ps.topics.Settings())
		ps.producers.expire(r.settings.Duration(clustersettings.ProducerIDExpiration))
		r.pass(sc)
	}
	return nil
}

// adopt wakes every partition when the cluster's settings have changed. It does not wait for the follow
// task to pass new defaults on, because that task may be waiting for the very space that they would free.
func (r *retentionTask) adopt(settings *clustersettings.Effective) {
	if settings == r.settings {
		return
	}
	r.settings = settings
	r.ps.wakeAll()
}

// wakeAll has retention visit every partition, and pass the compacted ones on to compaction.
func (ps *Partitions) wakeAll() {
	var parts []*Partition
	for _, t := range ps.topics.All() {
		parts = t.served(parts[:0])
		for _, p := range parts {
			if !p.IsDormant() || p.logStart < p.Start {
				p.wakeTask(retentionAgenda)
			}
		}
	}
}

func (r *retentionTask) pass(sc *host.Scope) {
	now := r.ps.clock.read().Wall
	due := r.ps.agendas[retentionAgenda].take(now)
	failure := r.confirmTrims(sc, due)
	r.report(sc, failure)
	// visit also schedules each partition's next visit, and passes compacted ones on to compaction.
	due = slices.DeleteFunc(due, func(p *Partition) bool { return !r.visit(p, now) })
	for parts := range slices.Chunk(due, trimsPerCommand) {
		err := errors.Join(r.scan(sc, parts), r.trim(sc, parts, r.settings.Version))
		r.report(sc, err)
		failure = cmp.Or(failure, err)
	}
	failing.Retention.UntilSuccess().Report(r.ps.h.Log(), failure)
	r.trims.endPass(r.ps.h.Log())
	r.log.flush()
}

func (r *retentionTask) report(sc *host.Scope, err error) {
	if err != nil && sc.Err() == nil {
		r.ps.counters.RetentionErrors.Add(1)
		r.ps.h.Log().Warn("retention check failed; retrying", "error", err)
	}
}

func (r *retentionTask) confirmTrims(sc *host.Scope, parts []*Partition) error {
	sc, cancel := sc.Child(r.ps.h.Now().Add(retentionTimeout))
	defer cancel()
	return r.ps.trimmer.confirm(sc, parts)
}

// visit reports whether p needs a scan or a trim, and arranges its next visit.
func (r *retentionTask) visit(p *Partition, now int64) bool {
	t := r.ps.topics.ByID(p.topic)
	phase := p.phase.Load()
	if p.isClosed() || phase == partBroken || phase == partFailed {
		return false
	}
	if t == nil || phase == partOpening { // its opening is not published yet
		p.wakeTask(retentionAgenda)
		return false
	}
	// New settings are not published while the follow task waits for WAL space, which only a trim may free. So this
	// visit goes on; metadata ignores a trim for outdated settings.
	if t.config != p.limits() {
		p.wakeTask(retentionAgenda)
	}
	if phase == partDormant {
		r.visitDormant(t, p, now)
		return false
	}
	p.syncLogStart() // a trim that timed out may have been applied since
	if t.compacted() {
		r.prepareCompaction(p)
	}
	return p.retentionDue(t.retentionLimits(r.settings), t.config.version)
}

func (r *retentionTask) prepareCompaction(p *Partition) {
	if p.checkpointForCompaction(r.every) {
		p.wakeTask(retentionAgenda)
	}
	p.wakeTask(compactionAgenda)
	if !r.compacting {
		r.compacting = true
		r.ps.sup.Go("broker.compaction", newCompactionTask(r.ps, r.every).run)
	}
}

// retentionDue reports whether p needs a scan or a trim. If so, the next pass looks at the outcome. Otherwise p waits
// until its oldest records expire.
func (p *Partition) retentionDue(limits retention.Limits, configVersion uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil || p.leaving {
		return false
	}
	agenda := &p.ps.agendas[retentionAgenda]
	now := p.ps.clock.read()
	view := retention.View{
		Start: p.log.LogStart(), End: p.log.HighWatermark(), Appended: p.appended,
		Now: now.Wall, Elapsed: now.Elapsed, Steady: p.ps.clock.steady(),
		Stable: p.log.LastStable(), Transactional: p.marked != 0, Marked: p.marked.Sub(0).Milliseconds(),
	}
	held := metadata.HeldFrom(p.config.imported, p.Index) // setConfig wakes the task when that moves
	if view.Start >= min(view.End, held) || limits.Ms < 0 && limits.Bytes < 0 {
		p.retention = nil
		agenda.deferLocked(p, never)
		return false
	}
	if p.retention == nil {
		p.retention = &partRetention{tracker: retention.NewTracker(limits)}
	}
	p.retention.limits = limits
	p.retention.configVersion = configVersion
	p.retention.view = view
	p.retention.held = held
	tracker := p.retention.tracker
	tracker.SetLimits(limits, view.Start)
	if tracker.Advance(view) || tracker.Target() > view.Start {
		agenda.wake(p)
		return true
	}
	if tracker.AwaitsReaders() {
		agenda.wake(p)
	}
	agenda.deferLocked(p, tracker.NextExpiry(view))
	return false
}

// scan updates the trackers concurrently and returns the first error. One partition's failure stops no other.
func (r *retentionTask) scan(sc *host.Scope, parts []*Partition) error {
	sc, cancel := sc.Child(r.ps.h.Now().Add(retentionTimeout))
	defer cancel()
	var next atomic.Int64
	errs := make([]error, len(parts))
	g := host.NewGroup(r.ps.h, sc)
	for range min(retentionScanTasks, len(parts)) {
		g.Go("broker.retention.scan", func(sc *host.Scope) error {
			for i := int(next.Add(1)) - 1; i < len(parts); i = int(next.Add(1)) - 1 {
				p := parts[i]
				errs[i] = p.retention.tracker.Scan(sc, p.Stream, p.retention.view)
			}
			return nil
		})
	}
	err := g.Wait()
	for i, p := range parts {
		if errs[i] != nil {
			return fmt.Errorf("scan partition %d of topic %s: %w", p.Index, p.name, errs[i])
		}
	}
	return err
}

func (r *retentionTask) trim(sc *host.Scope, parts []*Partition, settingsVersion uint64) error {
	var trims []trim
	for _, p := range parts {
		state := p.retention
		if target := min(state.tracker.Target(), state.held); target > state.view.Start {
			trims = append(trims, trim{
				part: p, offset: target, configVersion: state.configVersion,
				firstTimestamp: state.tracker.TimestampAt(target),
			})
		}
		if ts := state.tracker.Blocker(); ts-state.view.Now > futureWarningMs && !state.warned {
			state.warned = true
			r.ps.h.Log().Warn("a record with a future timestamp delays retention; check this broker's clock. "+
				"DeleteRecords removes the record, and all earlier ones even if they are unread",
				"topic", p.name, "partition", p.Index, "offset", state.tracker.Target(), "timestamp", ts)
		}
	}
	sc, cancel := sc.Child(r.ps.h.Now().Add(retentionTimeout))
	defer cancel()
	needsUpload, err := r.ps.trimmer.apply(sc, trims, settingsVersion)
	for _, x := range trims {
		state := x.part.retention
		deleted := min(x.offset, x.part.logStartOffset()) - state.view.Start
		r.log.add(x.part.name, state.limits, deleted)
		if deleted <= 0 {
			r.trims.noteStalled(x.part, state.view.Start)
		}
	}
	if needsUpload {
		r.ps.trimmer.requestUpload()
	}
	return err
}
