package rules

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"

	"github.com/weirmq/weir/broker/batch"
)

// UnpackLimit bounds the decompressed size of a batch whose records have to be read.
const UnpackLimit = 256 << 20

// Abort is an aborted transaction, as a fetch response lists it.
type Abort struct{ Producer, First int64 }

// Fetched is one partition of the response to a read_committed fetch.
type Fetched struct {
	From   int64 // the offset that was asked for
	Stable int64 // the last stable offset
	Aborts []Abort
	Data   []byte // may end with a part of a batch
}

// Chunk holds every committed record of the offsets [From, To).
type Chunk struct {
	From, To int64
	Data     []byte // whole batches
	Epoch    int32  // the leader epoch of offset To-1
	Newest   int64  // the timestamp of the last batch
	Dropped  int64  // how many offsets belong to markers and aborted records
	// Compacted says that the log no longer has something that it once had in these offsets.
	Compacted bool
}

// Committed returns the committed records of f. It moves them to the front of f.Data, so that a backlog is not copied
// in memory. If it meets a batch that it cannot read, it returns the chunk before that; the error is reported once
// that batch comes first.
func Committed(f Fetched) (Chunk, error) { return CommittedBelow(f, math.MaxInt64) }

// CommittedBelow is Committed for the batches that begin below until. If a gap reaches until, the chunk ends there.
func CommittedBelow(f Fetched, until int64) (Chunk, error) {
	c := Chunk{From: f.From, To: f.From, Data: f.Data[:0:len(f.Data)], Epoch: -1}
	transactions := newAbortTracker(f.Aborts)
	for rest := f.Data; len(rest) > 0; {
		b, err := batch.Parse(rest)
		if errors.Is(err, batch.ErrTruncated) || err == nil && b.BaseOffset() >= f.Stable {
			break
		}
		if err == nil && b.BaseOffset() >= until {
			c.Compacted = c.Compacted || c.To < until
			c.To = max(c.To, until)
			break
		}
		rest = rest[len(b):]
		if err == nil {
			err = c.add(b, transactions)
		}
		if err != nil && c.To == c.From {
			return c, fmt.Errorf("at offset %d: %w", c.To, err)
		}
		if err != nil {
			break
		}
	}
	return c, nil
}

func (c *Chunk) add(b batch.Batch, transactions *abortTracker) error {
	if b.CRC() != b.ComputeCRC() { // before the attributes are trusted to drop the batch
		return batch.ErrCRC
	}
	base, next := b.BaseOffset(), b.NextOffset()
	if base < 0 || next <= base || base < c.To && c.To > c.From {
		return batch.ErrCount
	}
	dropped, err := transactions.drops(b)
	if err != nil || next <= c.From {
		return err
	}
	kept := b
	if !dropped && base < c.From && b.Count() > 0 {
		if kept, err = cut(b, c.From); err != nil {
			return err
		}
		c.Data = nil // compressed anew, the batch may have grown over its successor
	}
	c.Compacted = c.Compacted || base > c.To || !dropped && int64(b.Count()) < next-base
	c.To = next
	c.Epoch = b.LeaderEpoch()
	c.Newest = b.MaxTimestamp()
	switch {
	case dropped:
		c.Dropped += next - max(base, c.From)
	case kept.Count() > 0:
		c.Data = append(c.Data, kept...) // last, because this may overwrite b
	}
	return nil
}

func cut(b batch.Batch, from int64) (batch.Batch, error) {
	filter := batch.NewFilter(UnpackLimit)
	if err := filter.Open(b); err != nil {
		return nil, err
	}
	return filter.Cut(from)
}

// Batches iterates over the batches of c.
func (c Chunk) Batches() iter.Seq[batch.Batch] {
	return func(yield func(batch.Batch) bool) {
		for rest := batch.Batch(c.Data); len(rest) > 0; rest = rest[rest.Size():] {
			if !yield(rest[:rest.Size()]) {
				return
			}
		}
	}
}

// abortTracker follows which producers are inside an aborted transaction, as a read_committed consumer does.
type abortTracker struct {
	ahead    []Abort // by first offset
	aborting map[int64]bool
}

func newAbortTracker(aborts []Abort) *abortTracker {
	ahead := slices.SortedFunc(slices.Values(aborts), func(a, b Abort) int { return cmp.Compare(a.First, b.First) })
	return &abortTracker{ahead: ahead, aborting: map[int64]bool{}}
}

// drops reports whether b, the next batch of the log, is a marker or was aborted.
func (t *abortTracker) drops(b batch.Batch) (bool, error) {
	for len(t.ahead) > 0 && t.ahead[0].First < b.NextOffset() {
		t.aborting[t.ahead[0].Producer] = true
		t.ahead = t.ahead[1:]
	}
	if !b.Control() {
		return b.Transactional() && t.aborting[b.ProducerID()], nil
	}
	if b.Count() == 0 { // compaction has emptied the marker
		return true, nil
	}
	const keySize, abortType = 4, 0 // the key has a version and a type
	key, _, ok := b.ControlRecord()
	if !ok || len(key) < keySize {
		return false, batch.ErrPayload
	}
	if binary.BigEndian.Uint16(key[2:]) == abortType {
		delete(t.aborting, b.ProducerID())
	}
	return true, nil
}
