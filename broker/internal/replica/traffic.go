package replica

import (
	"sync/atomic"

	"github.com/weirmq/weir/internal/elastic/load"
	"github.com/weirmq/weir/stream"
)

// traffic counts a partition's record bytes and requests since it opened.
type traffic struct {
	in, out, requests atomic.Uint64
	stamps            atomic.Uint64                 // as in load.Counters
	topic             atomic.Pointer[topicCounters] // nil until there is traffic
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
			read.p.ps.topics.activity.note()
		}
	}
}

// Traffic returns the counters of the open replicas. Those of internal topics are zero.
func (mgr *Manager) Traffic() (list []load.Counters) {
	for _, r := range mgr.allReplicas() {
		if !r.IsOpen() {
			continue
		}
		c := load.Counters{Stream: uint64(r.ID), LeaderEpoch: r.Epoch}
		if p := r.partition(); p != nil {
			c.In, c.Out, c.Requests = p.traffic.in.Load(), p.traffic.out.Load(), p.traffic.requests.Load()
			c.Stamps = p.traffic.stamps.Load()
		}
		list = append(list, c)
	}
	return list
}

// activity numbers the results of Manager.Traffic.
type activity struct {
	changed atomic.Bool
	version atomic.Uint64
}

// note must follow every change of what Manager.Traffic returns. While nobody asks for a version it only reads.
func (a *activity) note() {
	if !a.changed.Load() {
		a.changed.Store(true)
	}
}

// TrafficVersion returns a number that stays the same only as long as the result of a later call of Traffic does.
func (mgr *Manager) TrafficVersion() uint64 {
	a := &mgr.topics.activity
	if a.changed.Swap(false) {
		return a.version.Add(1)
	}
	return a.version.Load()
}
