package broker

import (
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
)

// skipped remembers the first batches of idempotent producers that were refused without an append, because the WAL had
// no room, or the partition was not served here or not known yet. Clients send those again, and have later ones on
// their way meanwhile. A partition that does not know a producer takes any sequence as its first, as in Kafka: it would
// take one of those, and refuse the first batch for good.
type skipped struct {
	mu host.Mutex
	// When newer is full it takes the place of older: what was refused last has most on its way behind it.
	newer, older map[skippedKey]skippedBatch
}

// destination is where a batch was sent. The topic has its name only if its id was not known.
type destination struct {
	topic     metadata.UUID
	name      string
	partition int32
}

func (p *part) destination() destination { return destination{topic: p.topic, partition: p.index} }

type skippedKey struct {
	destination
	producer int64
}

type skippedBatch struct {
	epoch    int16
	sequence int32
	at       host.Time
}

const (
	// skippedMax is how many others must be noted before a batch may be forgotten.
	skippedMax = 4096
	// skippedFor is for how long a batch may come again. Clients give a record up after two minutes, or as long as they
	// are told, and go on with another epoch.
	skippedFor = 5 * time.Minute
)

func (s *skipped) init(h host.Host) {
	s.mu.Init(h)
	s.newer = map[skippedKey]skippedBatch{}
}

// awaited returns the batch that is to come again before b, if there is one; s.mu is held.
func (s *skipped) awaited(k skippedKey, b batch.Batch, now host.Time) (skippedBatch, bool) {
	x, known := s.newer[k]
	if !known {
		x, known = s.older[k]
	}
	return x, known && now < x.at.Add(skippedFor) && x.epoch == b.ProducerEpoch() && follows(b.BaseSequence(), x.sequence)
}

// note remembers b, which was refused at now, unless an earlier one of its producer is expected.
func (s *skipped) note(to destination, b batch.Batch, now host.Time) {
	if b.ProducerID() == batch.NoProducer || len(to.name) > metadata.MaxTopicName {
		return
	}
	k := skippedKey{to, b.ProducerID()}
	s.mu.Lock()
	defer s.mu.Unlock()
	x, earlier := s.awaited(k, b, now)
	if !earlier {
		x = skippedBatch{b.ProducerEpoch(), b.BaseSequence(), now}
	}
	if len(s.newer) >= skippedMax {
		s.newer, s.older = map[skippedKey]skippedBatch{}, s.newer
	}
	s.newer[k] = x
}

// admits refuses b, of a producer that p does not know, if an earlier batch of its is to come again.
func (s *skipped) admits(p *part, b batch.Batch, now host.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, to := range [...]destination{{name: p.name, partition: p.index}, p.destination()} {
		k := skippedKey{to, b.ProducerID()}
		if x, earlier := s.awaited(k, b, now); earlier {
			probe.Hit(probe.BrokerOvertaking)
			return fmt.Errorf("append for producer %d epoch %d at sequence %d: %d was refused and comes again: %w",
				b.ProducerID(), x.epoch, b.BaseSequence(), x.sequence, partition.ErrOutOfOrderSequence)
		}
		delete(s.newer, k)
		delete(s.older, k)
	}
	return nil
}

// unserved tells whether a code says that a partition is not served here now. It may be a moment later.
func unserved(code Code) bool {
	switch code {
	case codeNotLeaderOrFollower, codeLeaderNotAvailable, codeUnknownTopicOrPartition, codeUnknownTopicID,
		codeKafkaStorageError:
		return true
	}
	return false
}

// noteUnserved remembers the batch of partition j of rt, which is not served here; t is its topic, nil if that is not
// known.
func (b *Broker) noteUnserved(t *topic, rt *kmsg.ProduceRequestTopic, j int, rules batch.Rules) {
	refused, err := batch.Verify(rt.Partitions[j].Records, rules)
	if err != nil {
		return // its sequence is not what its producer will send again
	}
	to := destination{rt.TopicID, rt.Topic, rt.Partitions[j].Partition} // a request has one of the two
	if t != nil {
		to.topic, to.name = t.id, ""
	}
	b.skipped.note(to, refused, b.h.Now())
}

// follows reports whether sequence a comes after b. Sequences wrap.
func follows(a, b int32) bool {
	d := (a - b) & math.MaxInt32
	return d != 0 && d < 1<<30
}
