package replica

import (
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
)

const (
	// The resident memory of an idle partition, with its metadata and without its producers.
	dormantBytes = 2 << 10
	openBytes    = 8 << 10
	// warmMax is how many open partitions end the background opening, whatever the memory. Each has an entry in the WAL,
	// which the recovery after a crash has to read and upload.
	warmMax = 100_000
	// warmRangesMax is the same for the ranges in the cluster's metadata, of which so many fill about half of its default
	// capacity. A partition that opens under each leader keeps several more than a dormant one, and full metadata stops
	// the uploads.
	warmRangesMax = 500_000

	// warmEvery is the pause between two rounds of at most openingsMax/2 openings. On a fast store, it leaves the
	// CPU to requests.
	warmEvery = 50 * time.Millisecond
	// warmRetry is the further pause while the broker has no room.
	warmRetry = time.Second
)

// warmer is the task "broker.warm". It opens dormant partitions in the background as far as memory allows, so that
// their first request waits neither for a second WAL commit nor for the store, which may be down by then.
//
// It uses at most half of the openingsMax turns, less those of other openings. So a failover or a request finds at most
// one round of lookups ahead of it.
type warmer struct {
	ps     *Partitions
	memory int64       // for all partitions that the broker leads; 0 = unlimited
	work   host.Parker // of the task; nil until the first call of notify
}

// SetPartitionMemory sets the memory within which dormant partitions open in the background.
// Call it before Manager.Open.
func (ps *Partitions) SetPartitionMemory(bytes int64) { ps.warmer.memory = bytes }

// notify says that partitions to open have been published. Only the Manager calls it. The first call starts the task,
// which most brokers never need.
func (w *warmer) notify() {
	if w.work == nil {
		w.work = w.ps.h.Parker()
		w.ps.sup.Go("broker.warm", w.run)
	}
	w.work.Unpark()
}

func (w *warmer) run(sc *host.Scope) error {
	for w.work.Park(sc, 0) == nil && sc.Err() == nil {
		w.openAll(sc)
	}
	return nil
}

// openAll returns when no partition is left to open, or the broker stops.
func (w *warmer) openAll(sc *host.Scope) {
	ps := w.ps
	var next []*Partition
	for ps.h.Sleep(sc, warmEvery) == nil && !ps.sup.Draining() && ps.counters.DormantPartitions.Load() > 0 {
		room := w.room()
		if room <= 0 || w.mustYield() {
			next = nil                    // it would keep deleted partitions in memory
			_ = ps.h.Sleep(sc, warmRetry) // the loop sees the end of sc
			continue
		}
		if len(next) == 0 {
			next = w.candidates()
		}
		if len(next) == 0 {
			return
		}
		// In an outage of the store these openings keep their turns, and a failover needs some too.
		turns := min(room, openingsMax/2-ps.topics.opening.Load())
		for ; turns > 0 && len(next) > 0; next = next[1:] {
			if ps.waker.offer(next[0]) {
				probe.Hit(probe.BrokerDormantWarmed)
				turns--
			}
		}
	}
}

// room returns how many more partitions may open. It is negative if too many are open already.
func (w *warmer) room() int64 {
	// The producers of idle partitions must not take the memory for which new producers would then be refused.
	if w.ps.producers.isShort() || host.Buggify(w.ps.h, "broker.dormant.all") {
		return 0
	}
	led := w.ps.counters.Partitions.Load()
	open := led - w.ps.counters.DormantPartitions.Load()
	return openLimit(w.memory, led) - open
}

// openLimit returns how many of the partitions that a broker leads can be open within memory.
func openLimit(memory, led int64) int64 {
	if memory == 0 {
		return warmMax
	}
	spare := max(0, memory-led*dormantBytes)
	return min(spare/(openBytes-dormantBytes), warmMax)
}

// mustYield reports whether openings would take space that producers need, or add to what a drain has to upload.
func (w *warmer) mustYield() bool {
	var self metadata.Broker
	var ranges int
	w.ps.meta.Read(func(s *metadata.State) {
		self, _ = s.Broker(w.ps.member.NodeID)
		ranges = metadata.RangeCount(s)
	})
	engine := w.ps.storage.Engine.Stats()
	return self.Draining || ranges >= warmRangesMax || engine.StoreFull || engine.Backpressure > 0
}

// candidates returns the partitions to open. Those that have had records come first, because the others can wake
// without the store.
func (w *warmer) candidates() []*Partition {
	var used, empty, served []*Partition
	for _, t := range w.ps.topics.All() {
		served = t.served(served[:0])
		for _, p := range served {
			switch {
			case !p.wantsWarming() || t.Deleting || t.unopened(p.Index) == nil || p.isClosed():
			case p.Start > 0:
				used = append(used, p)
			default:
				empty = append(empty, p)
			}
		}
	}
	return slices.Concat(used, empty)
}

// wantsWarming excludes new partitions, of which openNewMax have opened at once. While a client creates more than that,
// the broker cannot tell how much memory the rest will leave, and it never closes a partition to make room.
func (r *Replica) wantsWarming() bool { return r.IsDormant() && r.Epoch > 0 }
