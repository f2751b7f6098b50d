package rules

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/batch"
)

// Anchor ties the two logs of a promoted partition together: weir's committed records from offset Weir on belong at
// Kafka's consecutive offsets from Kafka on. At the promotion both are the partition's end.
type Anchor struct{ Weir, Kafka int64 }

// Translated reports whether a gap on weir has made the offsets differ.
func (a Anchor) Translated() bool { return a.Weir != a.Kafka }

// Stray returns how many of Kafka's offsets cannot have come from weir.
func (a Anchor) Stray(weirEnd, kafkaEnd int64) int64 {
	return max(0, kafkaEnd-a.Kafka-(weirEnd-a.Weir))
}

// Forward returns the anchor of a later offset of weir, given how many records lie between. If compaction has removed
// some of them, the result is too low, so a group reads records again and skips none.
func (a Anchor) Forward(offset, records int64) Anchor { return Anchor{offset, a.Kafka + records} }

// Backward returns the anchor of an earlier offset of weir, given how many offsets between hold markers and aborted
// records. It too errs only downwards, and never below the end at the promotion.
func (a Anchor) Backward(offset, dropped, promotedEnd int64) Anchor {
	return Anchor{offset, max(promotedEnd, a.Kafka-(a.Weir-offset-dropped))}
}

// SkipDeleted moves the anchor up to weir's log start. A hold keeps retention away from it, but not DeleteRecords. With
// translated offsets, that needs a Realignment instead if Kafka has records past the anchor.
func (a Anchor) SkipDeleted(partition int32, weirStart, kafkaEnd int64, translate bool) (Anchor, error) {
	translate = translate || a.Translated()
	switch {
	case weirStart <= a.Weir:
		return a, nil
	case !translate && weirStart <= kafkaEnd: // the records had gone back
		return Anchor{weirStart, weirStart}, nil
	case !translate:
		return a, Gap(partition, max(a.Weir, kafkaEnd))
	}
	return a.Forward(weirStart, 0), nil
}

// Foreign is the divergence of a partition to which something else has written on Kafka.
func Foreign(partition int32, offset int64) Divergence {
	return Divergence(fmt.Sprintf("Kafka's partition %d has a stray write at offset %d, which did not come from weir. "+
		"Stop its producer. weir's later records can no longer get their offsets; copy them with MirrorMaker",
		partition, offset))
}

// Shortened is the divergence of a partition of which Kafka has lost the end.
func Shortened(partition int32, from, to int64) Divergence {
	return Divergence(fmt.Sprintf("Kafka has truncated partition %d from offset %d to %d. Copy the topic with MirrorMaker",
		partition, from, to))
}

// Gap is the divergence of a partition whose offsets Kafka cannot keep.
func Gap(partition int32, offset int64) Divergence {
	return Divergence(fmt.Sprintf("partition %d has a gap at offset %d, left by a transaction, compaction or retention, "+
		"and Kafka cannot skip an offset. With --translate, later records get lower offsets on Kafka and group offsets "+
		"are translated", partition, offset))
}

// Replay finds out how far an earlier run has come.
type Replay struct {
	Partition   int32
	From        Anchor // the last one that was stored
	KafkaEnd    int64
	Weir, Kafka Log  // from the anchor on
	Compacted   bool // on Kafka
}

// Resume returns the anchor at Kafka's end, after checking that each record up to there is weir's.
func (r Replay) Resume() (Anchor, error) {
	at := r.From
	if r.KafkaEnd < at.Kafka {
		return at, Shortened(r.Partition, at.Kafka, r.KafkaEnd)
	}
	for written := r.Kafka.Next(); at.Kafka < r.KafkaEnd; {
		own := r.Weir.Next()
		switch {
		case own == nil:
			return at, Foreign(r.Partition, at.Kafka)
		case written != nil && written.Offset == at.Kafka:
			if contentDifference(own, written) != "" || !written.AppendTime && own.Timestamp != written.Timestamp {
				return at, Foreign(r.Partition, at.Kafka)
			}
			written = r.Kafka.Next()
		case !r.Compacted && at.Kafka >= r.Kafka.Start():
			return at, Foreign(r.Partition, at.Kafka)
		}
		at = at.Forward(own.Offset+1, 1)
	}
	return at, nil
}

// Producer is the idempotent producer as which every run writes a topic to Kafka.
type Producer struct {
	ID    int64 `json:"id"`
	Epoch int16 `json:"epoch"`
}

// Write is one batch for Kafka.
type Write struct {
	Batch  batch.Batch // nil if weir had only a gap
	Offset int64       // which Kafka must give it
	After  Anchor
}

// Packing says how a partition's records are written to Kafka.
//
// A record's sequence number is its distance from PromotedEnd on Kafka. It is thus the same in every run, and Kafka
// itself refuses a second copy of a record, be it from a retry, a killed process or a concurrent one.
type Packing struct {
	Partition   int32
	Producer    Producer
	PromotedEnd int64
	BatchBytes  int  // the limit for a batch of several records, before compression
	BatchLimit  int  // Kafka's, for any batch
	AppendTime  bool // on Kafka
	Translate   bool
}

// Pack turns c, which begins at the anchor, into batches. Unless p translates, it stops before the first gap, and fails
// if c begins with one.
func (p Packing) Pack(at Anchor, c Chunk, decoder *batch.Decoder) ([]Write, error) {
	writes, err := p.pack(at, c, decoder, false)
	// A producer may have compressed a record better than this process does, and Kafka would refuse it for ever.
	if slices.ContainsFunc(writes, func(w Write) bool { return len(w.Batch) > p.BatchLimit }) {
		return p.pack(at, c, decoder, true)
	}
	return writes, err
}

// pack joins and splits the batches, except those that Kafka takes as they are if keepWhole is set.
func (p Packing) pack(at Anchor, c Chunk, decoder *batch.Decoder, keepWhole bool) ([]Write, error) {
	w := packer{Packing: p, at: at}
	var record batch.Record
	for b := range c.Batches() {
		if keepWhole && w.fitsWhole(b) {
			if err := w.addWhole(b); err != nil {
				return nil, err
			}
			continue
		}
		if err := decoder.OpenCompacted(b); err != nil {
			return nil, err
		}
		for decoder.Next(&record) {
			if record.Offset != w.at.Kafka && !p.Translate {
				return w.finish(c.To)
			}
			if err := w.add(record, decoder.RecordSize(), b.Codec()); err != nil {
				return nil, err
			}
		}
		if err := decoder.Err(); err != nil {
			return nil, err
		}
	}
	return w.finish(c.To)
}

type packer struct {
	Packing
	at      Anchor // after the records added
	builder batch.Builder
	codec   batch.Codec
	writes  []Write
}

func (w *packer) add(record batch.Record, size int, codec batch.Codec) error {
	const growth = 20 // a record's length prefix, and its longer deltas in another batch
	if codec != w.codec || batch.HeaderSize+w.builder.Bytes()+size+growth > w.BatchBytes {
		if err := w.flush(); err != nil {
			return err
		}
	}
	if w.builder.Len() == 0 {
		w.codec = codec
		w.builder.Start(batch.Options{
			Codec: codec, ProducerID: w.Producer.ID, ProducerEpoch: w.Producer.Epoch,
			BaseSequence: w.sequence(),
		})
	}
	w.builder.Add(record)
	w.at = w.at.Forward(record.Offset+1, 1)
	return nil
}

func (w *packer) sequence() int32 { return int32((w.at.Kafka - w.PromotedEnd) & math.MaxInt32) }

func (w *packer) fitsWhole(b batch.Batch) bool {
	consecutive := b.Count() == b.LastOffsetDelta()+1 && (w.Translate || b.BaseOffset() == w.at.Kafka)
	keepsTimes := w.AppendTime || !b.LogAppendTime()
	return consecutive && keepsTimes && len(b) <= w.BatchLimit
}

func (w *packer) addWhole(b batch.Batch) error {
	if err := w.flush(); err != nil {
		return err
	}
	write := Write{
		Batch: b.AsProduced(w.Producer.ID, w.Producer.Epoch, w.sequence()), Offset: w.at.Kafka,
		After: w.at.Forward(b.NextOffset(), int64(b.Count())),
	}
	w.writes = append(w.writes, write)
	w.at = write.After
	return nil
}

func (w *packer) flush() error {
	count := int64(w.builder.Len())
	if count == 0 {
		return nil
	}
	data, err := w.builder.Append(nil)
	w.writes = append(w.writes, Write{Batch: data, Offset: w.at.Kafka - count, After: w.at})
	return err
}

func (w *packer) finish(end int64) ([]Write, error) {
	switch err := w.flush(); {
	case err != nil:
		return nil, err
	case w.at.Weir == end:
	case w.Translate:
		w.writes = append(w.writes, Write{Offset: w.at.Kafka, After: w.at.Forward(end, 0)})
	case len(w.writes) == 0:
		return nil, Gap(w.Partition, w.at.Weir)
	}
	return w.writes, nil
}
