package replica

import (
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/internal/storage"
	"github.com/weirmq/weir/broker/internal/supervisor"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore/bandwidth"
	"github.com/weirmq/weir/wal/stream"
)

// Partitions is the Kind of topics that hold records. Front ends read them through it, and it enforces retention.
type Partitions struct {
	h         host.Host
	sup       *supervisor.Supervisor
	member    *session.Member
	meta      metadata.Service
	storage   *storage.Storage
	topics    *Topics
	counters  *stats.Counters
	skipped   skipped
	records   recordChecker
	trimmer   trimmer
	stalls    stalls
	clock     cleanupClock
	producers producerKeeper
	agendas   [agendaCount]agenda
	queueWake host.Parker // of AwaitQueues
	waker     waker
	warmer    warmer
	pages     loadingCache[pageKey, []partition.AbortSpan]
	remains   loadingCache[remainsKey, *remainsState]
}

// NewPartitions returns the service for the record partitions among topics.
func NewPartitions(
	sup *supervisor.Supervisor, member *session.Member, store *storage.Storage, topics *Topics, counters *stats.Counters,
	producerMemory clientmem.Share,
) *Partitions {
	ps := &Partitions{
		h: sup.Host, sup: sup, member: member, meta: member.Meta, storage: store, topics: topics, counters: counters,
	}
	for task := range ps.agendas {
		ps.agendas[task].init(ps.h, task)
	}
	ps.queueWake = ps.h.Parker()
	ps.waker.init(ps)
	ps.warmer.ps = ps
	ps.skipped.init(ps.h)
	ps.trimmer.init(ps)
	ps.stalls.init(ps.h)
	ps.clock.init(ps.h)
	ps.producers.init(ps, producerMemory)
	ps.pages.init(ps, abortPagesCached, ps.readAbortPage)
	ps.remains.init(ps, remainsCached, ps.readRemainsState)
	return ps
}

// Start begins the tasks that delete records. Retention is checked at the given interval.
func (ps *Partitions) Start(every time.Duration) {
	ps.sup.Go("broker.retention", (&retentionTask{ps: ps, every: every, log: newExpiryLog(ps.h)}).run)
	ps.sup.Go("broker.trim.upload", ps.trimmer.runUploads)
}

// Visits counts how often retention, compaction and the search for hanging transactions have looked at a partition.
func (ps *Partitions) Visits() (n uint64) {
	for task := range ps.agendas {
		n += ps.agendas[task].visits.Load()
	}
	return n
}

// NewMachine implements Kind.
func (ps *Partitions) NewMachine(t *Topic, r *Replica) Machine {
	p := &Partition{Replica: r, ps: ps, config: t.config, commit: ps.storage.TracedCommit()}
	p.mu.Init(ps.h)
	return p
}

// NewShadow implements Kind.
func (*Partitions) NewShadow(at int64, state []byte) (stream.Shadow, error) {
	if state == nil {
		s := partition.NewState()
		if err := s.SkipTo(at); err != nil {
			return nil, err
		}
		state = s.Snapshot()
	}
	return partition.NewShadow(state)
}

// ForgetTopic implements Kind. A partition stores nothing about other topics.
func (*Partitions) ForgetTopic(*host.Scope, ...*Topic) error { return nil }

// FetchBudget returns how many bytes the bandwidth limit lets a fetch send in about a second. A much larger response
// would be held back until its client has timed out, and so would every retry.
func (ps *Partitions) FetchBudget() int { return ps.storage.Bandwidth().Share(bandwidth.Tail) }
