package replica

import (
	"sync/atomic"

	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// traffic counts a partition's record bytes and requests since it opened.
type traffic struct {
	in, out, requests atomic.Uint64
	stamps            atomic.Uint64                 // as in load.Counters
	topic             atomic.Pointer[topicCounters] // nil until there is traffic
	listed            atomic.Bool                   // the partition is in activity's list
}

func (t *traffic) count(direction *atomic.Uint64, bytes int64) {
	direction.Add(uint64(bytes))
	t.requests.Add(1)
}

// partitionRead is a partition of a fetch pass, with the bytes that the response took from it.
type partitionRead struct {
	p       *Partition
	bytes   int
	records int64
}

// Took records that the response includes read, which the latest call of Read returned.
func (f *Fetch) Took(read *stream.Read) {
	f.coldFetch.Took(read)
	if read == f.latest {
		part := &f.parts[len(f.parts)-1]
		part.bytes, part.records = read.Bytes, 0
		for i := range read.Chunks {
			part.records += int64(read.Chunks[i].Count)
		}
	}
}

// countTraffic counts the final pass, because only its records are sent.
func (f *Fetch) countTraffic() {
	for _, read := range f.parts {
		if t := &read.p.traffic; read.bytes > 0 {
			t.count(&t.out, int64(read.bytes))
			read.p.topicCounters().out.add(int64(read.bytes), read.records)
			read.p.ps.topics.activity.note(read.p)
		}
	}
}

// Traffic returns the counters of the open and the dormant replicas. Those of internal topics are zero.
func (mgr *Manager) Traffic() (list []load.Counters) {
	for _, r := range mgr.allReplicas() {
		if r.unopened() || r.IsOpen() {
			list = append(list, r.trafficCounters())
		}
	}
	return list
}

func (r *Replica) trafficCounters() load.Counters {
	c := load.Counters{Stream: uint64(r.ID), LeaderEpoch: r.Epoch}
	if p := r.partition(); p != nil {
		c.In, c.Out, c.Requests = p.traffic.in.Load(), p.traffic.out.Load(), p.traffic.requests.Load()
		c.Stamps = p.traffic.stamps.Load()
	}
	return c
}

// ChangedTraffic returns the counters that have changed since its last call. It returns false instead if replicas may
// have opened or closed.
func (mgr *Manager) ChangedTraffic() (changed []load.Counters, ok bool) {
	partitions, reshaped := mgr.topics.activity.restart(false)
	for _, p := range partitions {
		if p.IsOpen() && !p.isClosed() {
			changed = append(changed, p.trafficCounters())
		}
	}
	return changed, !reshaped
}

// activity lists the partitions that have had traffic since the last call of Manager.ChangedTraffic, so that a load
// poll need not visit the idle ones. Appends and fetches add to it, each from its own task. A partition is in the list
// exactly once while its traffic.listed is set, which lets all but the first request after a poll skip the lock.
type activity struct {
	mu         host.Mutex // guards the fields below
	partitions []*Partition
	reshaped   bool // partitions have opened or closed since the last poll, so the list is incomplete
}

// note must follow every change of p's counters. It takes the lock once per partition and poll.
func (a *activity) note(p *Partition) {
	if t := &p.traffic; t.listed.Load() || t.listed.Swap(true) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.partitions = append(a.partitions, p)
}

// reshape notes that partitions have opened or closed. It empties the list, which would keep the closed ones in memory
// on a broker that nobody polls.
func (a *activity) reshape() { a.restart(true) }

// restart returns the list and begins another. It clears the listed flags before the caller reads the counters, so
// every change is either in those counters or in the next list.
func (a *activity) restart(reshaping bool) (partitions []*Partition, reshaped bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	partitions, reshaped = a.partitions, a.reshaped
	a.partitions, a.reshaped = nil, reshaping
	for _, p := range partitions {
		p.traffic.listed.Store(false)
	}
	return partitions, reshaped
}
