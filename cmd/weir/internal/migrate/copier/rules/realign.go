package rules

import (
	"fmt"
	"hash/maphash"
	"slices"
)

// FirstForeign returns the offset of the first record that another producer than p has written.
func (p Producer) FirstForeign(kafka Log) (offset int64, found bool) {
	for record := kafka.Next(); record != nil; record = kafka.Next() {
		if record.Producer != p.ID {
			return record.Offset, true
		}
	}
	return 0, false
}

// Realignment replaces an anchor from which no Replay can count, because a client has deleted weir's next records.
type Realignment struct {
	Partition int32
	From      Anchor // the last one that was stored
	WeirStart int64
	KafkaEnd  int64
	// Consumed is the offset on Kafka below which weir's first record must not be placed, or a group would skip it.
	Consumed    int64
	Weir, Kafka Log  // from WeirStart, and from the anchor on
	AppendTime  bool // on Kafka
}

// Anchor returns the anchor at weir's log start: the lowest offset from which Kafka has exactly weir's first records.
// If those are only the twins of deleted ones, Kafka still ends up with every record that weir has, once.
func (r Realignment) Anchor() (Anchor, error) {
	unknown := Divergence(fmt.Sprintf("weir has deleted the records below offset %d in partition %d, and those that "+
		"Kafka still has do not show which others have gone back. Copy the topic with MirrorMaker", r.WeirStart, r.Partition))
	seed := maphash.MakeSeed()
	written := r.fingerprints(r.Kafka, seed)
	if int64(len(written)) != r.KafkaEnd-r.From.Kafka {
		return r.From, unknown
	}
	own := r.fingerprints(r.Weir, seed)
	deletedMax := min(r.WeirStart-r.From.Weir, int64(len(written)))
	for deleted := min(max(0, r.Consumed-r.From.Kafka), deletedMax); deleted <= deletedMax; deleted++ {
		if rest := written[deleted:]; len(rest) <= len(own) && slices.Equal(rest, own[:len(rest)]) {
			return r.From.Forward(r.WeirStart, deleted), nil
		}
	}
	return r.From, unknown
}

// fingerprints hashes as many records as Kafka has offsets past the anchor. A Replay then compares them in full.
func (r Realignment) fingerprints(log Log, seed maphash.Seed) []uint64 {
	var sums []uint64
	var h maphash.Hash
	h.SetSeed(seed)
	add := func(field []byte) {
		maphash.WriteComparable(&h, field == nil)
		maphash.WriteComparable(&h, maphash.Bytes(seed, field))
	}
	for range r.KafkaEnd - r.From.Kafka {
		record := log.Next()
		if record == nil {
			break
		}
		h.Reset()
		add(record.Key)
		add(record.Value)
		for _, header := range record.Headers {
			add([]byte(header.Key))
			add(header.Value)
		}
		if !r.AppendTime {
			maphash.WriteComparable(&h, record.Timestamp)
		}
		sums = append(sums, h.Sum64())
	}
	return sums
}
