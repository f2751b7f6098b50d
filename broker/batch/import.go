package batch

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// An imported batch has no producer, so its base sequence is free to hold the leader epoch that the batch had on the
// source. The field stays negative, which clients read as "no sequence".
const (
	sequenceOfEpochZero = -3 // -1 is an ordinary batch without a producer, and -2 stands for the unknown epoch -1
	sourceEpochMax      = sequenceOfEpochZero - math.MinInt32
)

// GapMax is the most offsets that one batch can cover.
const GapMax = math.MaxInt32

// ParseSource returns the first batch in data, which Kafka has served. Unlike Verify it accepts append times, and a
// batch from which compaction has removed records.
func ParseSource(data []byte) (Batch, error) {
	b, err := Parse(data)
	if err != nil {
		return nil, err
	}
	if got := b.ComputeCRC(); got != b.CRC() {
		return nil, fmt.Errorf("verify batch: stored %08x, computed %08x: %w", b.CRC(), got, ErrCRC)
	}
	if delta := b.LastOffsetDelta(); delta < 0 || delta >= GapMax || b.Count() < 0 || b.Count() > delta+1 {
		return nil, fmt.Errorf("verify batch of %d records, last offset delta %d: %w", b.Count(), delta, ErrCount)
	}
	if b.Control() {
		return nil, fmt.Errorf("verify batch: %w", ErrControl)
	}
	return b, b.verifyAttributes(Rules{Zstd: true, Internal: true})
}

// MarkImported removes the producer and the transactional flag from a batch of another cluster, whose producer ids
// would collide with this one's. It keeps the batch's leader epoch for SourceEpoch, and recomputes the CRC.
func (b Batch) MarkImported() {
	epoch := b.LeaderEpoch()
	if epoch < 0 || epoch > sourceEpochMax {
		epoch = -1
	}
	be := binary.BigEndian
	be.PutUint16(b[attributesAt:], b.Attributes()&^transactionalBit)
	be.PutUint64(b[producerIDAt:], math.MaxUint64)
	be.PutUint16(b[producerEpochAt:], math.MaxUint16)
	be.PutUint32(b[baseSequenceAt:], uint32(sequenceOfEpochZero-epoch))
	be.PutUint32(b[crcAt:], b.ComputeCRC())
}

// AsProduced returns a copy of a stored batch as an idempotent producer would send it, with the same compressed
// records. b must have a record at each of its offsets.
func (b Batch) AsProduced(producerID int64, epoch int16, sequence int32) Batch {
	sent := slices.Clone(b)
	sent.SetBaseOffset(0)
	sent.SetLeaderEpoch(-1)
	be := binary.BigEndian
	be.PutUint16(sent[attributesAt:], b.Attributes()&codecMask)
	be.PutUint64(sent[producerIDAt:], uint64(producerID))
	be.PutUint16(sent[producerEpochAt:], uint16(epoch))
	be.PutUint32(sent[baseSequenceAt:], uint32(sequence))
	be.PutUint32(sent[crcAt:], sent.ComputeCRC())
	return sent
}

// Imported reports whether MarkImported has been applied to b.
func (b Batch) Imported() bool { return b.ProducerID() == NoProducer && b.BaseSequence() < -1 }

// SourceEpoch returns the leader epoch that an imported batch had on its source, or -1.
func (b Batch) SourceEpoch() int32 {
	if !b.Imported() {
		return -1
	}
	return sequenceOfEpochZero - b.BaseSequence()
}

// Gap returns an imported batch without records that covers the offsets [from, to), which are 1 to GapMax.
func Gap(from, to int64, sourceEpoch int32) Batch {
	b := Empty(from, sourceEpoch)
	binary.BigEndian.PutUint32(b[lastOffsetDeltaAt:], uint32(to-from-1))
	b.MarkImported()
	return b
}

// Cut returns the open batch without its offsets below from, which must lie within it. An import needs that when the
// source's log starts inside a batch. The result is valid until the filter is used again, and may have no records.
func (f *Filter) Cut(from int64) (Batch, error) {
	shift := from - f.batch.BaseOffset()
	if shift < 0 || from >= f.batch.NextOffset() {
		return nil, fmt.Errorf("cut the batch at offset %d from offset %d: %w", f.batch.BaseOffset(), from, ErrCount)
	}
	count, newest := int32(0), int64(noTimestamp)
	f.kept = f.kept[:0]
	for c := (cursor{p: f.records}); len(c.p) > 0; {
		record := c
		if rec, _ := f.next(&c); rec.Offset >= from {
			f.kept = appendShifted(f.kept, record, shift)
			count++
			newest = max(newest, rec.Timestamp)
		}
	}
	f.out = append(f.out[:0], f.batch[:HeaderSize]...)
	Batch(f.out).SetBaseOffset(from)
	binary.BigEndian.PutUint32(f.out[lastOffsetDeltaAt:], uint32(f.batch.NextOffset()-from-1))
	return f.packKept(count, newest)
}

// appendShifted appends the record at c with its offset delta lowered by shift.
func appendShifted(dst []byte, c cursor, shift int64) []byte {
	body := cursor{p: c.bytes(c.varint())}
	head := make([]byte, 1, 1+2*binary.MaxVarintLen64) // no record attributes are defined
	body.byte()
	head = binary.AppendVarint(head, body.varint()) // timestamp delta
	head = binary.AppendVarint(head, body.varint()-shift)
	dst = binary.AppendVarint(dst, int64(len(head)+len(body.p)))
	dst = append(dst, head...)
	return append(dst, body.p...)
}
