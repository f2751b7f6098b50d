package batch

import (
	"encoding/binary"
	"fmt"
)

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
