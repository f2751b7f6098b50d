package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
)

// gather reads what every requested partition has in memory, and starts to load the rest.
func (f *fetchCall) gather(sc *host.Scope) error {
	f.cold.begin()
	defer f.cold.end()
	return f.look(sc)
}

// look reads every requested partition and lays the answer out anew.
func (f *fetchCall) look(sc *host.Scope) error {
	parts := f.reserve()
	f.topics, f.parts = f.topics[:0], f.parts[:0]
	f.bytes, f.failed, f.cut, f.hint, f.arrives = 0, false, false, 0, 0
	budget := min(int(f.req.MaxBytes), fetchBytesMax)
	if budget <= 0 {
		budget = fetchBytesMax
	}
	if host.Buggify(f.b.h, "broker.fetch.tiny") {
		budget = 1
	}
	if f.crowded = f.b.crowded() || host.Buggify(f.b.h, "broker.fetch.copy"); f.crowded {
		probe.Hit(probe.BrokerFetchCrowded)
		budget = min(budget, copiedBytesMax)
	}
	for i := range f.req.Topics {
		rt := &f.req.Topics[i]
		topic, code := f.b.find(rt.Topic, rt.TopicID, f.version >= fetchTopicID)
		n := len(rt.Partitions)
		out := fetchedTopic{name: rt.Topic, id: rt.TopicID, parts: parts[:n:n]}
		parts = parts[n:]
		for j := range rt.Partitions {
			if err := f.fetchPart(sc, topic, code, &rt.Partitions[j], &out.parts[j], budget-f.bytes); err != nil {
				f.release()
				return err
			}
		}
		f.topics = append(f.topics, out)
	}
	return nil
}

// fetchPart answers for one partition with at most budget bytes, but one batch if nothing was found yet.
func (f *fetchCall) fetchPart(sc *host.Scope, t *topic, code Code, want *kmsg.FetchRequestTopicPartition,
	out *fetchedPart, budget int) error {
	out.partition = want.Partition
	out.highWatermark, out.lastStable, out.logStart = -1, -1, -1
	var p *part
	if code == codeNone && t.internal && t.has(want.Partition) { // as ListOffsets says: whoever subscribes to all has it
		out.highWatermark, out.lastStable, out.logStart = 0, 0, 0
		return nil
	}
	if code == codeNone {
		p, code = t.partition(want.Partition)
		if code == codeKafkaStorageError {
			return f.fetchRemains(sc, t, want, out, budget)
		}
		if code != codeNone {
			// Most open within milliseconds, and who hears that they do not may let them rest for far longer.
			if since := f.b.arrives(t, want.Partition); since != 0 {
				out.code, f.hint = code, max(f.hint, since.Add(hintWait))
				f.arrives++
				return nil
			}
			p, code = t.partition(want.Partition) // its opening may have ended in between
		}
	}
	if code == codeNone {
		code = f.place(p, want, out)
	}
	if code != codeNone {
		out.code, f.failed = code, true
		return nil
	}
	f.parts = append(f.parts, p)
	if out.code != codeNone {
		return nil
	}
	limit := out.highWatermark
	if f.req.IsolationLevel == readCommitted {
		limit = out.lastStable
	}
	if want.FetchOffset >= limit || (budget <= 0 || f.cut) && f.bytes > 0 {
		if want.FetchOffset < limit {
			f.cold.skip(p.id, want.FetchOffset)
		}
		return nil
	}
	read, err := f.cold.read(p.id, want.FetchOffset, limit, min(int(want.PartitionMaxBytes), budget), f.bytes > 0)
	if err != nil {
		return f.readFailed(sc, p.name, want, out, err)
	}
	f.take(read, out)
	f.bytes += out.size
	return nil
}
