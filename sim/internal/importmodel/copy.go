package importmodel

import (
	"bytes"
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/weirmq/weir/broker/batch"
)

// OwnKeyPrefix begins the key of every record that a client writes to weir itself.
const OwnKeyPrefix = "own "

// Copy judges one partition on weir. Below some offset, its boundary, the partition must equal the source. From there
// on it must have only weir's own records, and those only after a promotion. Every observation narrows where the
// boundary can be, and the copy is wrong once no place is left.
type Copy struct {
	*Source
	// Hold is the offset that every promotion protects from retention and compaction.
	Hold int64
	// MayBePromoted is set before the first request for a promotion is sent.
	MayBePromoted bool
	// Deleted is the highest offset that DeleteRecords has been sent with, or else the first one.
	Deleted int64

	atLeast, atMost int64   // of the boundary
	own             []int64 // the offsets of acknowledged own records
	decoder         *batch.Decoder
}

// NewCopy returns the judge of an empty copy.
func NewCopy(s *Source, hold int64) *Copy {
	return &Copy{
		Source: s, Hold: hold, Deleted: s.Start, atLeast: s.Start, atMost: math.MaxInt64, decoder: batch.NewDecoder(0),
	}
}

// Durable returns the offset up to which weir has reported the copy durable.
func (c *Copy) Durable() int64 { return c.atLeast }

// Copied notes that weir has the source's offsets below end.
func (c *Copy) Copied(end int64) error {
	c.atLeast = max(c.atLeast, end)
	if c.atLeast > c.atMost {
		return fmt.Errorf("the copy reaches offset %d, but it was seen to end by offset %d", end, c.atMost)
	}
	return nil
}

// endsBy notes that weir does not have what the source has at an offset.
func (c *Copy) endsBy(offset int64, evidence string) error {
	c.atMost = min(c.atMost, offset)
	switch {
	case !c.MayBePromoted:
		return fmt.Errorf("%s at offset %d, before any promotion", evidence, offset)
	case c.atLeast > c.atMost:
		return fmt.Errorf("%s at offset %d, but the copy had reached offset %d", evidence, offset, c.atLeast)
	}
	return nil
}

// Promoted notes the end that weir reports for the promotion.
func (c *Copy) Promoted(end int64) error {
	if err := c.Copied(end); err != nil {
		return err
	}
	return c.endsBy(end, "the partition was promoted")
}

// Wrote notes that an ordinary write was acknowledged.
func (c *Copy) Wrote(offset int64) error {
	c.own = append(c.own, offset)
	return c.endsBy(offset, "an ordinary write was acknowledged")
}

// CheckPosition judges where a copier is told to resume. durable is what Durable returned before it asked.
func (c *Copy) CheckPosition(durable, end int64, sourceEpoch int32) error {
	switch {
	case end < durable:
		return fmt.Errorf("the log ends at offset %d, but %d was reported as durable", end, durable)
	case sourceEpoch == -1 && end <= c.removableBelow(): // the log may be empty
		return nil
	case sourceEpoch == -1:
		return c.endsBy(end-1, "the last batch has no source epoch")
	case sourceEpoch != c.epochBelow(end):
		return fmt.Errorf("the source's epoch below offset %d is %d, not %d", end, c.epochBelow(end), sourceEpoch)
	}
	return c.Copied(end)
}

func (c *Copy) removableBelow() int64 {
	if c.MayBePromoted {
		return max(c.Deleted, c.Hold)
	}
	return c.Deleted
}

// CheckStart judges a log start offset.
func (c *Copy) CheckStart(start int64) error {
	if start < c.Start || start > c.removableBelow() {
		return fmt.Errorf("the log starts at offset %d; expected %d to %d", start, c.Start, c.removableBelow())
	}
	return nil
}

// CheckFetch judges the batches that a fetch from an offset has returned, and returns the offset after them.
func (c *Copy) CheckFetch(from int64, data []byte) (next int64, _ error) {
	served := map[int64]bool{}
	for next = from; len(data) > 0; {
		b, err := batch.Parse(data)
		if err == nil {
			err = c.checkBatch(b, served)
		}
		if err != nil {
			return 0, fmt.Errorf("the batch from offset %d on: %w", next, err)
		}
		data, next = data[len(b):], b.NextOffset()
	}
	from = max(from, c.removableBelow())
	if i := slices.IndexFunc(c.own, func(at int64) bool { return from <= at && at < next && !served[at] }); i >= 0 {
		return 0, fmt.Errorf("the acknowledged record at offset %d is missing", c.own[i])
	}
	for _, r := range c.recordsIn(from, next) {
		if !served[r.Offset] {
			return next, c.endsBy(r.Offset, "the source's record is missing")
		}
	}
	return next, nil
}

func (c *Copy) checkBatch(b batch.Batch, served map[int64]bool) error {
	switch {
	case b.ComputeCRC() != b.CRC():
		return batch.ErrCRC
	case b.LeaderEpoch() >= FirstEpoch:
		return fmt.Errorf("it has the source's leader epoch %d", b.LeaderEpoch())
	case b.Count() == 0:
		return c.endsBy(b.BaseOffset(), "an empty batch was served")
	case b.Control():
		return nil
	}
	hasProducer := b.ProducerID() >= 0 || b.BaseSequence() >= 0 || b.Transactional()
	if err := c.decoder.OpenCompacted(b); err != nil {
		return err
	}
	for r := (batch.Record{}); c.decoder.Next(&r); {
		if hasProducer && !bytes.HasPrefix(r.Key, []byte(OwnKeyPrefix)) {
			return fmt.Errorf("it has producer %d, sequence %d, attributes %#x",
				b.ProducerID(), b.BaseSequence(), b.Attributes())
		}
		served[r.Offset] = true
		if err := c.checkRecord(r); err != nil {
			return err
		}
	}
	return c.decoder.Err()
}

func (c *Copy) checkRecord(r batch.Record) error {
	if bytes.HasPrefix(r.Key, []byte(OwnKeyPrefix)) {
		return c.endsBy(r.Offset, "an ordinary record was served")
	}
	if want := c.recordsIn(r.Offset, r.Offset+1); len(want) == 0 || !reflect.DeepEqual(want[0], r) {
		return fmt.Errorf("weir has the record %v, and the source %v", r, want)
	}
	return c.Copied(r.Offset + 1)
}
