package replica

import (
	"errors"
	"sync/atomic"

	"github.com/weirmq/weir/broker/internal/replica/compaction"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/invariant"
	"github.com/weirmq/weir/internal/observe/tracing"
	"github.com/weirmq/weir/internal/probe"
)

// Partition is one topic partition that this broker leads, for one leader epoch. It combines the offsets and producer
// state (partition.Log), the stored bytes (stream.Stream), and the requests that are waiting for either.
//
// It is the Machine of a replica that holds records, and passes through these states:
//
//	serving  appends and reads are accepted
//	leaving  after Drain: new appends are parked, because the range is being sealed for a move
//	given    after Yield: the next leader may be appending, so the end of the log is no longer known here
//	closed   after Close, which may come in any state: every request fails with the reason
//
// It never returns to an earlier state; a partition that moves back gets a new Partition. The high watermark rises only
// in Append.Durable, so a consumer never sees a record that a crash could lose.
//
// Request tasks, the WAL's commit task, the uploading task and the periodic tasks all use it under mu. Lock order: the
// WAL's lock, then mu. Nothing that blocks is called under mu.
type Partition struct {
	*Replica
	ps                *Partitions
	agendas           [agendaCount]agendaEntry
	retention         *partRetention      // used by the retention task only; nil until it has records to expire
	cleaning          *compaction.Tracker // used by the compaction task only, through tracker
	compactionSetBack bool                // used by the compaction task only; see reportCompaction
	checkpointWait    checkpointWait      // used by the retention task only

	startsWithoutGap atomic.Bool // spares fetches the metadata; see endOfLeadingGap

	mu      host.Mutex        // guards the fields below
	log     *partition.Log    // offsets, producers, epochs
	shadow  *partition.Shadow // the log at the end of what is planned for upload
	config  *topicConfig
	closed  error        // why it is not served any more; nil while it is
	waiters fetchWaiters // long polls to wake when the high watermark moves
	dups    []*Append    // duplicates that wait for their originals (rule 29)
	chain   uint64       // Import.Chain of the last batch, if that was imported since the partition opened
	leaving bool         // its range is sealed or being sealed, so appends are parked
	given   host.Time    // when Yield was first called; 0 before that
	parked  []*Append    // appends that wait for the next owner's name, see park.go

	producers producerAccount

	appended    int64             // bytes made durable since it opened
	marked      host.Time         // of the latest durable marker, or of the opening if it had one by then; else 0
	unconfirmed []unconfirmedTrim // trims that were proposed with an unknown outcome
	queueVisit  int64             // its deadline in the queue agenda; 0 if it has none
	traffic     traffic
	commit      *tracing.Operation // see Storage.TracedCommit
}

// setConfig installs the topic's settings.
func (p *Partition) setConfig(c *topicConfig) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed := p.config.version != c.version
	p.config = c
	if changed {
		p.reviewQueueLocked()
	}
	p.wakeTask(retentionAgenda)
}

// wakeTask schedules p for the next pass of a periodic task.
func (p *Partition) wakeTask(task int) { p.ps.agendas[task].wake(p) }

// deferTask schedules p for the first pass of a periodic task after deadline, in Unix milliseconds. A wakeTask brings
// the visit forward.
func (p *Partition) deferTask(task int, deadline int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ps.agendas[task].deferLocked(p, deadline)
}

// limits returns the settings that are checked before the append.
func (p *Partition) limits() *topicConfig {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.config
}

// errOriginalInFlight is why a duplicate's outcome is unknown. Its original may still reach the log, so the broker may
// report neither an error nor, before the original is durable, success (rules 29, 30).
var errOriginalInFlight = errors.New(
	"the partition was closed while the original of this duplicate batch was in flight")

// wakeLocked wakes every long poll; p.mu is held.
func (p *Partition) wakeLocked() {
	p.waiters.wake()
}

// watch registers a long poll, which is woken when the partition grows, is trimmed or closes.
func (p *Partition) watch(w *fetchWaiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiters.add(w)
}

func (p *Partition) unwatch(w *fetchWaiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiters.remove(w)
}

// Restore implements Machine.
func (p *Partition) Restore(snapshot []byte) ([]byte, error) {
	state, err := partition.Restore(snapshot)
	if err != nil {
		return nil, err
	}
	if state.End() < p.Start { // a gap that an operator accepted ends here (rule 39)
		if err := state.SkipTo(p.Start); err != nil {
			return nil, err
		}
	}
	state.Stamp(p.ps.producers.clock())
	gapEnd := p.ps.topics.GapEnd(p.topic, p.Index)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log, err = partition.Open(p.Epoch, p.Start, p.logStart, state); err != nil {
		return nil, err
	}
	p.log.SetGapEnd(gapEnd)
	if state.HasMarkers() { // consumers may have had no leader to read the last transaction from
		p.noteMarkerLocked()
	}
	if p.closed != nil {
		p.log.Fail()
	}
	p.ps.producers.chargeLocked(p)
	return state.Snapshot(), nil
}

// Serve implements Machine. A partition has no tasks, but another owner may have compacted what is still cached here.
func (p *Partition) Serve() {
	p.syncCompacted()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.log.LogStart() < p.log.LogEnd() {
		p.wakeTask(retentionAgenda)
	}
	p.reviewQueueLocked()
	if p.log.State().LastStable() < p.log.LogEnd() {
		p.wakeTask(transactionAgenda)
	}
}

// Wait implements Machine.
func (*Partition) Wait(*host.Scope) error { return nil }

// Drain implements Machine. Appends are parked from now on, until the next leader is known.
func (p *Partition) Drain() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leaving = true
}

// Yield implements Machine. Reads wait for the outcome of the move.
func (p *Partition) Yield() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.given == 0 {
		p.given = p.ps.h.Now()
	}
}

// Close implements Machine.
func (p *Partition) Close(reason error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed == nil {
		p.closed = reason
		if errors.Is(reason, ErrUnknownPartition) && p.log != nil && p.log.HighWatermark() < p.log.LogEnd() {
			probe.Hit(probe.BrokerDeleteInFlight)
		}
	}
	if p.log != nil {
		p.log.Fail()
	}
	p.ps.producers.releaseLocked(p)
	p.ps.agendas[retentionAgenda].deferLocked(p, never)
	p.ps.agendas[compactionAgenda].deferLocked(p, never)
	p.ps.agendas[queueAgenda].deferLocked(p, never)
	p.wakeLocked()
	for _, d := range p.dups {
		probe.Hit(probe.BrokerDuplicateLost)
		d.fail(classify(ErrUnknownOutcome, errOriginalInFlight))
	}
	p.dups = nil
	p.unparkLocked()
}

// Snapshot implements Machine.
func (p *Partition) Snapshot(end int64) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	// A closed partition no longer raises its high watermark, so that may be below end.
	told := p.log.HighWatermark() == end || p.closed != nil // a closed part looks no further
	invariant.Check(p.log.LogEnd() == end && told, invariant.SealFinal,
		"stream %d epoch %d is sealed at %d, its log ends at %d and is acknowledged to %d",
		p.ID, p.Epoch, end, p.log.LogEnd(), p.log.HighWatermark())
	return p.log.State().Snapshot()
}
