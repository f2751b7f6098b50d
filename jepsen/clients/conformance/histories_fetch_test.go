//go:build integration && kafka

package conformance

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const deleteHorizonBit = 0x40

// logRecord is a record or a marker.
type logRecord struct {
	offset, timestamp int64
	key, value        string // the value of a tombstone is empty
}

// logBatch is a fetched batch without what may differ between the brokers: its leader epoch, its delete horizon, and
// the time and value of a marker.
type logBatch struct {
	base, end  int64
	producer   int64 // an alias
	attributes int16
	records    []logRecord
}

func (b logBatch) control() bool { return b.attributes&controlBit != 0 }

func (b logBatch) aborts() bool {
	return b.control() && len(b.records) > 0 && b.records[0].key == "\x00\x00\x00\x00"
}

type abortedTxn struct{ first, producer int64 }

// fetched is one partition of a Fetch response.
type fetched struct {
	marks     [3]int64 // log start offset, last stable offset, high watermark
	batches   []logBatch
	aborted   []abortedTxn // by first offset; nil if the response has null
	unstamped bool         // a tombstone has no delete horizon
}

func (h *history) fetch(b *broker, offset int64, isolation int8, maxBytes int32) (f fetched) {
	req := fetch(h.topic, h.partition, offset)
	req.Version, req.IsolationLevel, req.Topics[0].Partitions[0].PartitionMaxBytes = 12, isolation, maxBytes
	resp, err := b.roundTrip(req)
	check(h.r.t, err)
	got := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if got.ErrorCode != 0 || len(got.RecordBatches) == 0 && offset < got.LastStableOffset {
		h.r.t.Fatalf("%s: the fetch from offset %d at %s returned %+v", h, offset, b.addr, got)
	}
	f.marks = [3]int64{got.LogStartOffset, got.LastStableOffset, got.HighWatermark}
	if got.AbortedTransactions != nil {
		f.aborted = []abortedTxn{}
	}
	for _, a := range got.AbortedTransactions {
		f.aborted = append(f.aborted, abortedTxn{a.FirstOffset, b.producers.alias(a.ProducerID)})
	}
	slices.SortFunc(f.aborted, func(a, b abortedTxn) int { return int(a.first - b.first) })
	for raw := bytes.NewBuffer(got.RecordBatches); raw.Len() > 0; {
		var in kmsg.RecordBatch
		check(h.r.t, in.ReadFrom(raw.Bytes()))
		raw.Next(12 + int(in.Length))
		in.ProducerID = b.producers.alias(in.ProducerID)
		check(h.r.t, f.add(&in))
	}
	return f
}

func (f *fetched) add(in *kmsg.RecordBatch) error {
	out := logBatch{
		base: in.FirstOffset, end: in.FirstOffset + int64(in.LastOffsetDelta) + 1, producer: in.ProducerID,
		attributes: in.Attributes &^ deleteHorizonBit,
	}
	for raw := in.Records; len(raw) > 0; {
		var r kmsg.Record
		if err := r.ReadFrom(raw); err != nil {
			return err
		}
		raw = raw[len(r.AppendTo(nil)):]
		record := logRecord{offset: out.base + int64(r.OffsetDelta), key: string(r.Key)}
		if !out.control() {
			record.timestamp, record.value = in.FirstTimestamp+r.TimestampDelta64, string(r.Value)
			f.unstamped = f.unstamped || r.Value == nil && in.Attributes&deleteHorizonBit == 0
		}
		out.records = append(out.records, record)
	}
	f.batches = append(f.batches, out)
	return nil
}

// delivered returns the records from an offset on that Kafka's consumer would take from the response.
func (f *fetched) delivered(from int64) (records []logRecord) {
	pending, aborting := f.aborted, map[int64]bool{}
	for _, b := range f.batches {
		for ; len(pending) > 0 && pending[0].first < b.end; pending = pending[1:] {
			aborting[pending[0].producer] = true
		}
		if b.aborts() {
			delete(aborting, b.producer)
		}
		for _, r := range b.records {
			if r.offset >= from && !b.control() && !aborting[b.producer] {
				records = append(records, r)
			}
		}
	}
	return records
}

// consume fetches from an offset to the end. It returns the delivered records, and the responses joined into one.
func (h *history) consume(b *broker, from int64, isolation int8, maxBytes int32) (records []logRecord, all fetched) {
	for {
		f := h.fetch(b, from, isolation, maxBytes)
		all.marks, all.unstamped = f.marks, all.unstamped || f.unstamped
		if len(f.batches) == 0 {
			return records, all
		}
		records, all.batches = append(records, f.delivered(from)...), append(all.batches, f.batches...)
		from = f.batches[len(f.batches)-1].end
	}
}

func (h *history) await(what string, done func() bool) {
	for giveUp := time.Now().Add(timeout); !done(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(giveUp) {
			h.r.t.Fatalf("%s: timed out waiting until %s; the script is %q", h, what, h.script)
		}
	}
}

// awaitDeleteHorizons waits until Kafka has cleaned every tombstone once. Only a later cleaning removes them, and only
// a new segment starts one.
func (h *history) awaitDeleteHorizons() {
	h.await("Kafka has cleaned the tombstones", func() bool {
		_, log := h.consume(h.r.kafka, 0, 0, 1<<20)
		return !h.compacted || !log.unstamped
	})
}

// awaitCompaction waits until neither broker has a record left to remove, nor weir a marker. Kafka keeps markers for
// as long as it remembers their producers.
func (h *history) awaitCompaction() {
	if !h.compacted {
		return
	}
	h.await("Kafka has compacted the log", func() bool { return h.isCompact(h.r.kafka) })
	h.await("weir has compacted the log", func() bool { return h.isCompact(h.r.weir) })
	h.await("weir has removed the markers without records", func() bool {
		_, log := h.consume(h.r.weir, 0, 0, 1<<20)
		open := map[int64]bool{}
		for _, b := range log.batches {
			if b.control() && len(b.records) > 0 && !open[b.producer] && b.end < h.end {
				return false
			}
			open[b.producer] = !b.control()
		}
		return true
	})
}

func (h *history) isCompact(b *broker) bool {
	all, _ := h.consume(b, 0, 0, 1<<20)
	committed, _ := h.consume(b, 0, 1, 1<<20)
	keys := map[string]bool{}
	for _, r := range all {
		if keys[r.key] || r.value == "" && r.offset < h.end-1 {
			return false
		}
		keys[r.key] = true
	}
	return len(all) == len(committed)
}

// compare fetches from every offset of both brokers, and adds to want what consumers get from Kafka.
func (h *history) compare(want readings) {
	for isolation := range int8(2) {
		for from := range h.end + 1 {
			for _, maxBytes := range []int32{1, 1 << 20} {
				name := fmt.Sprintf("%s %q, isolation level %d, %d bytes from offset %d", h, h.script, isolation, maxBytes, from)
				if h.compacted {
					h.compareCompacted(name, from, isolation, maxBytes)
				} else {
					h.compareResponses(name, from, isolation, maxBytes)
				}
			}
			records, _ := h.consume(h.r.kafka, from, isolation, 1<<20)
			for _, r := range records {
				want.add(reading{isolation, from, h.topic, h.partition}, r.offset)
			}
		}
	}
}

func (h *history) requireEqual(name string, kafka, weir any) {
	h.r.t.Helper()
	if !reflect.DeepEqual(kafka, weir) {
		h.r.t.Fatalf("%s:\nkafka %+v\nweir  %+v", name, kafka, weir)
	}
}

// compareResponses requires the same response, but for two things. weir may end earlier, where records are still
// loading. Kafka also lists aborted transactions that begin after the response, up to its next index entry.
func (h *history) compareResponses(name string, from int64, isolation int8, maxBytes int32) {
	kafka, weir := h.fetch(h.r.kafka, from, isolation, maxBytes), h.fetch(h.r.weir, from, isolation, maxBytes)
	if n := len(weir.batches); n > 0 && n <= len(kafka.batches) {
		end := weir.batches[n-1].end
		kafka.batches, kafka.unstamped = kafka.batches[:n], weir.unstamped
		kafka.aborted = slices.DeleteFunc(kafka.aborted, func(a abortedTxn) bool { return a.first >= end })
	}
	h.requireEqual(name, kafka, weir)
}

// compareCompacted requires the same records and the same last batch. Which other markers and empty batches Kafka keeps
// depends on its segments and producers; weir must have no empty batch.
func (h *history) compareCompacted(name string, from int64, isolation int8, maxBytes int32) {
	want, kafka := h.consume(h.r.kafka, from, isolation, 1<<20)
	got, weir := h.consume(h.r.weir, from, isolation, maxBytes)
	h.requireEqual(name, want, got)
	h.requireEqual(name, kafka.marks, weir.marks)
	if from < h.end {
		h.requireEqual(name, kafka.batches[len(kafka.batches)-1], weir.batches[len(weir.batches)-1])
	}
	for _, b := range weir.batches {
		if len(b.records) == 0 {
			h.r.t.Fatalf("%s: weir has the empty batch %+v", name, b)
		}
	}
}
