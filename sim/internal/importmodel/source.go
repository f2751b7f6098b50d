package importmodel

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sort"

	"github.com/weirmq/weir/broker/batch"
)

const (
	// FirstEpoch is the source's first leader epoch. It is above any that weir reaches, so a leak shows.
	FirstEpoch = 1 << 24
	// firstTimestamp is decades before any run, so every limit on time would apply.
	firstTimestamp = 1_000_000
	sourceBatches  = 80
)

// Source is the committed content of a Kafka partition. The offsets between its batches held markers, aborted batches
// or records that compaction has removed.
type Source struct {
	Start   int64
	batches []batch.Batch
	records []batch.Record // by offset
}

// NewSource generates a partition. Its dense batches use the codecs, and the sparse ones none or snappy.
func NewSource(rng *rand.Rand, codecs []batch.Codec) *Source {
	s := &Source{Start: pick(rng, 0, rng.Int64N(1000), 1<<32+rng.Int64N(1000))}
	next, epoch := s.Start, int32(FirstEpoch)
	for range sourceBatches {
		next += pick(rng, 0, 0, 1, rng.Int64N(20))
		if rng.IntN(sourceBatches) == 0 {
			next += 1<<31 + rng.Int64N(1<<32)
		}
		epoch += pick[int32](rng, 0, 0, 0, 1)
		b := s.generate(rng, next, pick(rng, codecs...))
		b.SetLeaderEpoch(epoch)
		s.batches = append(s.batches, b)
		next = b.NextOffset()
	}
	return s
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// generate returns a batch at base, and adds its records to the source.
func (s *Source) generate(rng *rand.Rand, base int64, codec batch.Codec) batch.Batch {
	skipMax := pick[int32](rng, 0, 0, 3)
	if skipMax > 0 {
		codec = pick(rng, batch.None, batch.Snappy)
	}
	var w batch.Builder
	// The producer ids are among those that weir hands out too.
	w.Start(batch.Options{Codec: codec, ProducerID: rng.Int64N(4), Transactional: rng.IntN(2) == 0})
	offset, first := base, len(s.records)
	for range 1 + rng.IntN(4) {
		skipped := rng.Int32N(skipMax + 1)
		w.Skip(skipped)
		offset += int64(skipped)
		r := batch.Record{Offset: offset, Timestamp: firstTimestamp + rng.Int64N(1000), Key: []byte{byte(rng.IntN(6))}}
		r.Headers = []batch.Header{{Key: "offset", Value: fmt.Append(nil, offset)}}
		r.Value = pick(rng, nil, fmt.Append(nil, "copy ", rng.Uint32()), bytes.Repeat([]byte{'.'}, 300))
		w.Add(r)
		s.records = append(s.records, r)
		offset++
	}
	w.Skip(rng.Int32N(skipMax + 1))
	data, err := w.Append(nil)
	if err != nil {
		panic(err) // the batch has records and a known codec
	}
	b := batch.Batch(data)
	b.SetBaseOffset(base)
	if rng.IntN(4) == 0 {
		appended := firstTimestamp + rng.Int64N(1000)
		b.SetLogAppendTime(appended)
		for i := first; i < len(s.records); i++ {
			s.records[i].Timestamp = appended
		}
	}
	return b
}

// after returns the index of the first batch that ends above offset.
func (s *Source) after(offset int64) int {
	return sort.Search(len(s.batches), func(i int) bool { return s.batches[i].NextOffset() > offset })
}

// Fetched is what a copier has read: all committed batches in the offsets [From, To).
type Fetched struct {
	From, To int64
	Batches  []byte
	Epoch    int32 // at To-1
}

// Fetch reads up to n batches from an offset on, and perhaps a part of the gap after them. Beyond its last batch, the
// source has only aborted transactions.
func (s *Source) Fetch(rng *rand.Rand, from int64, n int) Fetched {
	f, i := Fetched{From: from, To: from}, s.after(from)
	for ; i < len(s.batches) && (n > 0 || s.batches[i].BaseOffset() <= from); i++ {
		f.Batches = append(f.Batches, s.batches[i]...)
		f.To = s.batches[i].NextOffset()
		n--
	}
	gap := int64(1)
	if i < len(s.batches) {
		gap = s.batches[i].BaseOffset() - f.To
	}
	f.To = max(f.To+rng.Int64N(gap+1), from+1)
	f.Epoch = s.epochBelow(f.To)
	return f
}

// epochBelow returns the leader epoch of offset end-1. A gap has that of the batch after it, if there is one.
func (s *Source) epochBelow(end int64) int32 {
	return s.batches[min(s.after(end-1), len(s.batches)-1)].LeaderEpoch()
}

// recordsIn returns the records in the offsets [from, to).
func (s *Source) recordsIn(from, to int64) []batch.Record {
	index := func(offset int64) int {
		return sort.Search(len(s.records), func(i int) bool { return s.records[i].Offset >= offset })
	}
	return s.records[index(from):index(max(from, to))]
}

// EarlyOffset returns the offset of one of the first records.
func (s *Source) EarlyOffset(rng *rand.Rand) int64 {
	return s.records[rng.IntN(len(s.records)/8)].Offset
}
