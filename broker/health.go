package broker

import (
	"cmp"
	"errors"
	"time"

	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/wal"
)

// walFullLevel is the backpressure level from which the WAL counts as full. Appends are delayed so much by then that
// the level approaches 1 only slowly.
const walFullLevel = 0.9

// HealthFacts returns the state of a started broker's WAL and uploads. OfflinePartitions counts only those that the
// metadata shows as online, but that this broker could not open.
func (b *Broker) HealthFacts() health.Facts {
	s := b.Engine().Stats()
	f := health.Facts{
		Broker: true, ObjectWAL: b.cfg.ObjectWAL, Failed: b.sup.HasFailed(),
		StoreFull: s.StoreFull, UploadStall: s.UploadStall,
		WALStall: time.Duration(b.storage.Load().SyncAge), WALFull: s.Backpressure >= walFullLevel,
	}
	stuck := b.txns.Stuck()
	f.StuckTransactions, f.StuckExample = stuck.Count, stuck.Example
	f.QueueStall = b.messaging.Queues.Stall()
	f.WALBudget.PutsPerSecond, f.WALBudget.HeldBack = b.gateway.HeldByWALBudget()
	f.CoordinatorsFull = b.groups.Memory().Full()
	f.ProducerRefusal = cmp.Or(b.partitions.ProducerRefusal(), b.txns.Refusal())
	if b.router != nil {
		f.ZoneRouting = b.router.Problem()
	}
	f.UnrecordedLosses, f.StalledReads = len(b.storage.Scrubber.Unrecorded()), b.partitions.StalledReads()
	if f.Failed {
		err := b.Failed(nil)
		f.Fenced = errors.Is(err, ErrFenced) || errors.Is(err, wal.ErrFenced)
	}
	for _, t := range b.shares.Topics.Unready() {
		for i := range t.Partitions {
			if r := t.Partitions[i].Replica; r != nil && !r.IsDormant() && !r.IsOpen() {
				f.OpeningPartitions++
			}
			if t.Partitions[i].Broken {
				b.member.Meta.Read(func(s *metadata.State) {
					if p, ok := s.Partition(t.ID, int32(i)); ok && !p.Deleting && !health.IsOffline(s, p) {
						f.OfflinePartitions++
					}
				})
			}
		}
	}
	return f
}

// UnrecordedLosses returns the lost objects that this broker has found and that metadata has not recorded.
func (b *Broker) UnrecordedLosses() []metadata.Loss { return b.storage.Scrubber.Unrecorded() }

// Scrubbed returns how often this broker has looked for every live object, and how many bytes it has verified.
func (b *Broker) Scrubbed() (passes, bytes uint64) {
	c := &b.storage.Scrubber.Counters
	return c.Passes.Load(), c.VerifiedBytes.Load()
}

// OpenTransactions counts the unfinished transactions that this broker coordinates, and returns the oldest one's age.
func (b *Broker) OpenTransactions() (count int, oldest time.Duration) { return b.txns.Unfinished() }
