package replica

import (
	"time"

	"github.com/weirmq/weir/broker/internal/replica/retention"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

// Opening a partition reads its state from the store and writes it to the WAL. A broker with very many partitions
// cannot do that for all of them at a restart or a failover, so it leaves the idle ones dormant (rule 117): they have a
// Replica, but no state and no WAL entry. A dormant partition wakes, which is an ordinary opening, when a request or a
// periodic task needs its state (see waker), or when the broker has memory to spare (see warmer). It does not become
// dormant again in that leader epoch.

const (
	// openAheadMax is how many partitions a broker has open before it leaves any dormant. That many can open at once,
	// and their first append then waits neither for a second WAL commit nor for the store, which may be down.
	openAheadMax = openingsMax
	// openNewMax replaces openAheadMax for partitions that have just been created, and are probably about to be used.
	openNewMax = 10_000
	// idleAfter is how old the newest record of an idle partition is. A younger one suggests a producer that will go on
	// after the failover, and whose requests would wake one topic after the other.
	idleAfter = time.Minute
	// futureWakesMs is how far beyond its topic's bound a timestamp must be to wake its partition.
	futureWakesMs = 60_000

	// wakeWait replaces ArrivalWait for a partition that wakes. It outlasts a few retries of the store. It ends at all
	// because in a store outage the wait would hold up the responses for the connection's open partitions.
	wakeWait = 10 * time.Second
)

// staysDormant reports whether a partition that c assigns to this broker is left dormant instead of being opened.
func (mgr *Manager) staysDormant(t *Topic, seen *seenPartition, c *change) bool {
	// After corruption, a range's first WAL entry is what proves to the next recovery that the range is younger than that.
	if !seen.quiescent || seen.repaired || !t.mayBeDormant() || mgr.storage.Recovered.Damaged > 0 {
		return false
	}
	// The first of these also stops the warmer.
	if host.Buggify(mgr.h, "broker.dormant.all") || host.Buggify(mgr.h, "broker.dormant.briefly") {
		return true
	}
	limit := openAheadMax
	if seen.LeaderEpoch == 0 {
		limit = openNewMax
	}
	if c.awake+len(c.openings) < limit {
		return false
	}
	return seen.newest == 0 || mgr.h.Wall().Sub(time.UnixMilli(seen.newest)).Abs() >= idleAfter
}

// mayBeDormant excludes the topics whose leaders have work that no request starts, such as expiring messages.
func (t *Topic) mayBeDormant() bool {
	return !t.Internal && t.config.Queue == nil && !t.Importing() && !t.expiring
}

// makeDormant must be called before p is published.
func (p *Partition) makeDormant() {
	probe.Hit(probe.BrokerDormant)
	p.beganDormant = true
	p.phase.Store(partDormant)
	p.ps.counters.DormantPartitions.Add(1)
	if p.logStart < p.Start {
		p.wakeTask(retentionAgenda)
	}
}

// IsDormant reports whether the replica has not begun to open, because nothing has needed it.
func (r *Replica) IsDormant() bool { return r.phase.Load() == partDormant }

// unopened reports whether the replica is dormant or still waking. Until it is open it takes no append and no trim, so
// its log is [logStart, Start).
func (r *Replica) unopened() bool {
	phase := r.phase.Load()
	return r.beganDormant && (phase == partDormant || phase == partOpening)
}

// Wake wakes partition n if it is dormant, and with it as many of the following ones as can open at once. A client that
// needs one partition is about to need the rest, and one that awaits each response would wait for one opening after
// the other.
func (t *Topic) Wake(n int32) {
	p := t.unopened(n)
	if p == nil || !p.IsDormant() || !p.ps.waker.demand(p) {
		return
	}
	probe.Hit(probe.BrokerDormantDemanded)
	count := int32(len(t.Partitions))
	for i := int32(1); i < min(count, openingsMax); i++ {
		if other := t.unopened((n + i) % count); other != nil && other.IsDormant() {
			p.ps.waker.offer(other)
		}
	}
}

// WakeAll calls Wake for each of the partitions.
func (t *Topic) WakeAll(partitions []int32) {
	for _, n := range partitions {
		t.Wake(n)
	}
}

// BeganDormant reports whether partition n is or was dormant on this broker, in its current leader epoch.
func (t *Topic) BeganDormant(n int32) bool {
	return t.Has(n) && t.Partitions[n].Replica != nil && t.Partitions[n].Replica.beganDormant
}

// unopened returns partition n if it is dormant or waking on this broker, and otherwise nil.
func (t *Topic) unopened(n int32) *Partition {
	if !t.Has(n) {
		return nil
	}
	ref := &t.Partitions[n]
	if ref.Replica == nil || ref.Offline != "" || !ref.Replica.unopened() {
		return nil
	}
	return ref.Replica.partition()
}

func (p *Partition) endDormancy() bool {
	p.openMu.Lock()
	defer p.openMu.Unlock()
	if !p.IsDormant() || p.ended {
		return false
	}
	p.prepareOpening(p.ps.h)
	p.phase.Store(partOpening)
	p.ps.counters.DormantPartitions.Add(-1)
	return true
}

// AwaitWoken wakes those of the partitions that are dormant, and waits for them as Await does. Lookup then tells the
// outcome of each.
func (ts *Topics) AwaitWoken(sc *host.Scope, t *Topic, partitions []int32, until host.Time) {
	t.WakeAll(partitions)
	for _, n := range partitions {
		if t.unopened(n) != nil {
			_, _ = ts.Await(sc, t, n, until)
		}
	}
}

// visitDormant wakes p if retention or compaction may have work in it, and otherwise arranges its next visit.
func (r *retentionTask) visitDormant(t *Topic, p *Partition, now int64) {
	limits := t.retentionLimits(r.settings)
	due := p.maintenanceDue(t, limits)
	// Only an open partition can tell the age of records that a clock has stamped while it was ahead.
	if due != never && due-limits.Ms-now-futureWakesMs > limits.AheadMaxMs {
		due = 0
	}
	switch {
	case due > now:
		p.deferTask(retentionAgenda, due)
	case r.ps.waker.offer(p):
		probe.Hit(probe.BrokerDormantDue)
	default:
		p.wakeTask(retentionAgenda)
	}
}

// maintenanceDue returns the Unix milliseconds at which a dormant partition has to wake, or never. It is 0 whenever
// metadata cannot tell.
func (p *Partition) maintenanceDue(t *Topic, limits retention.Limits) int64 {
	if !t.mayBeDormant() {
		return 0
	}
	if p.logStart == p.Start {
		return never
	}
	var stored metadata.Stored
	var compacted metadata.Compaction
	p.ps.meta.Read(func(s *metadata.State) {
		stored = metadata.StoredOf(s, uint64(p.ID))
		compacted = s.Compaction(uint64(p.ID))
	})
	switch {
	case t.compacted() && (compacted.Cleaned < p.Start || len(compacted.Marks) > 0):
		return 0
	case limits.Bytes >= 0 && (!stored.Measured || stored.Bytes > limits.Bytes):
		return 0
	case limits.Ms < 0 || stored.Oldest >= never-limits.Ms:
		return never
	case stored.Oldest <= 0:
		return 0
	}
	return stored.Oldest + limits.Ms
}
