package rules

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/batch"
)

// history is a generated log, with what its generator knows to be committed.
type history struct {
	batches    []batch.Batch
	aborts     map[Abort]int64 // the offset of each one's marker
	committed  []int64
	start, end int64
}

func recordAt(offset int64) batch.Record {
	return batch.Record{Offset: offset, Timestamp: 1000 + offset%7, Value: fmt.Appendf(nil, "value %d", offset)}
}

func (h *history) add(t require.TestingT, o batch.Options, records ...batch.Record) {
	b, err := batch.Build(o, records...)
	require.NoError(t, err)
	b.SetBaseOffset(h.end)
	b.SetLeaderEpoch(int32(len(h.batches)))
	h.batches = append(h.batches, b)
	h.end = b.NextOffset()
}

func (h *history) write(t require.TestingT, o batch.Options, count int) (offsets []int64) {
	var records []batch.Record
	for i := range int64(count) {
		offsets = append(offsets, h.end+i)
		records = append(records, recordAt(h.end+i))
	}
	h.add(t, o, records...)
	return offsets
}

func (h *history) finish(t *rapid.T, producer int64, offsets []int64) {
	key := []byte{0, 0, 0, 1}
	if len(offsets) > 0 && rapid.Bool().Draw(t, "abort") {
		key[3] = 0
		h.aborts[Abort{producer, offsets[0]}] = h.end
	} else {
		h.committed = append(h.committed, offsets...)
	}
	marker := batch.Options{ProducerID: producer, Transactional: true, Control: true}
	h.add(t, marker, batch.Record{Key: key, Value: make([]byte, 6)})
}

func drawHistory(t *rapid.T) *history {
	start := rapid.SampledFrom([]int64{0, 1 << 33}).Draw(t, "start")
	h := &history{aborts: map[Abort]int64{}, start: start, end: start}
	var open [3][]int64
	for range rapid.IntRange(1, 25).Draw(t, "steps") {
		producer := rapid.Int64Range(0, 2).Draw(t, "producer")
		codec := rapid.SampledFrom([]batch.Codec{batch.None, batch.Snappy}).Draw(t, "codec")
		o := batch.Options{ProducerID: producer, Codec: codec}
		switch count := rapid.IntRange(1, 4).Draw(t, "count"); rapid.IntRange(0, 4).Draw(t, "step") {
		case 0:
			h.committed = append(h.committed, h.write(t, o, count)...)
		case 1, 2:
			o.Transactional = true
			open[producer] = append(open[producer], h.write(t, o, count)...)
		case 3:
			h.finish(t, producer, open[producer])
			open[producer] = nil
		default:
			h.end += int64(count) // compacted away
		}
	}
	for producer, offsets := range open {
		h.finish(t, int64(producer), offsets)
	}
	slices.Sort(h.committed)
	return h
}

// fetch responds like Kafka: with the batch that holds from, and extra bytes of its successors.
func (h *history) fetch(from int64, extra int) Fetched {
	f := Fetched{From: from, Stable: h.end}
	first := slices.IndexFunc(h.batches, func(b batch.Batch) bool { return b.NextOffset() > from })
	f.Data = slices.Concat(h.batches[first:]...)
	f.Data = f.Data[:min(len(f.Data), len(h.batches[first])+extra)]
	for abort, marker := range h.aborts {
		if marker >= from {
			f.Aborts = append(f.Aborts, abort)
		}
	}
	return f
}

func recordsOf(t require.TestingT, b batch.Batch) (records []batch.Record) {
	require.Equal(t, b.ComputeCRC(), b.CRC())
	decoder := batch.NewDecoder(0)
	require.NoError(t, decoder.OpenCompacted(b))
	for r := (batch.Record{}); decoder.Next(&r); {
		records = append(records, r)
	}
	require.NoError(t, decoder.Err())
	return records
}

func (h *history) recordsFrom(from int64) (records []batch.Record) {
	for _, offset := range h.committed {
		if offset >= from {
			records = append(records, recordAt(offset))
		}
	}
	return records
}

func TestChunksHoldExactlyTheCommittedRecords(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := drawHistory(t)
		from := rapid.Int64Range(h.start, h.end-1).Draw(t, "from")
		var got []batch.Record
		for next := from; next < h.end; {
			c, err := Committed(h.fetch(next, rapid.IntRange(0, 900).Draw(t, "extra")))
			require.NoError(t, err)
			require.Equal(t, h.batches[c.Epoch].NextOffset(), c.To)
			before := len(got)
			for b := range c.Batches() {
				require.GreaterOrEqual(t, b.BaseOffset(), next)
				got = append(got, recordsOf(t, b)...)
			}
			require.Equal(t, int64(len(got)-before)+c.Dropped < c.To-next, c.Compacted)
			next = c.To
		}
		require.Equal(t, h.recordsFrom(from), got)
	})
}

func TestChunkEndsBeforeWhatItMustNotCopy(t *testing.T) {
	h := &history{}
	h.write(t, batch.Plain(), 2)
	h.write(t, batch.Plain(), 2)
	second := len(h.batches[0])
	const magicAt, attributesAt, controlBit = 16, 22, 0x20
	for name, c := range map[string]struct {
		change func(f *Fetched, at int)
		err    error
	}{
		"an open transaction":           {func(f *Fetched, _ int) { f.Stable = 2 }, nil},
		"an old format":                 {func(f *Fetched, at int) { f.Data[at+magicAt] = 1 }, batch.ErrMagic},
		"damage that mimics the marker": {func(f *Fetched, at int) { f.Data[at+attributesAt] |= controlBit }, batch.ErrCRC},
	} {
		f := h.fetch(0, 1000)
		c.change(&f, second)
		chunk, err := Committed(f)
		require.NoError(t, err, name)
		require.EqualValues(t, 2, chunk.To, name)

		f = h.fetch(2, 0)
		c.change(&f, 0)
		chunk, err = Committed(f)
		require.ErrorIs(t, err, c.err, name)
		require.EqualValues(t, 2, chunk.To, name)
	}
}

func FuzzCommitted(f *testing.F) {
	for seed := range 5 {
		h := rapid.Custom(drawHistory).Example(seed)
		f.Add(h.fetch(h.start, 2000).Data, h.start+1, h.end)
	}
	f.Fuzz(func(t *testing.T, data []byte, from, stable int64) {
		c, _ := Committed(Fetched{From: from, Stable: stable, Data: slices.Clone(data)})
		next := from
		for b := range c.Batches() {
			require.False(t, b.Control())
			require.Equal(t, b.ComputeCRC(), b.CRC())
			require.GreaterOrEqual(t, b.BaseOffset(), next)
			next = b.NextOffset()
		}
		require.GreaterOrEqual(t, c.To, next)
	})
}
