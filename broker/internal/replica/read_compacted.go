package replica

import (
	"slices"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/wal/stream"
)

// readVisible reads what is in memory, without the empty batches that compaction stores where a range ends, and an
// import for each gap (rule 67). kafka-python fails on an empty control batch, and KafkaJS never gets past a response
// without records. If such batches are all that it finds, it moves want.Offset past them and reads on.
func (f *Fetch) readVisible(id stream.ID, want *ReadRequest, limit int64) (*stream.Read, error) {
	c, asked := f.consumer, want.Offset
	if passed := c.emptied[id]; passed.From <= asked && asked < passed.To && passed.To < limit {
		want.Offset = passed.To // the read-ahead is there already, and may still be loading
	} else {
		delete(c.emptied, id)
	}
	for {
		read, err := f.read(id, want.Offset, limit, want.MaxBytes, want.Strict)
		if err != nil || !slices.ContainsFunc(read.Chunks, func(ch stream.Chunk) bool { return isEmpty(&ch) }) {
			return read, err
		}
		end := endOf(&read.Chunks[len(read.Chunks)-1])
		hideEmpty(read, limit, &f.aborts)
		if len(read.Chunks) > 0 {
			dropExcessMarker(read, want.MaxBytes)
			return read, nil
		}
		cold := read == f.last
		read.Release()
		if c.emptied == nil {
			c.emptied = map[stream.ID]Gap{}
		}
		c.emptied[id], want.Offset = Gap{asked, end}, end
		if cold {
			c.cold.Advance(id, end)
		}
	}
}

func endOf(ch *stream.Chunk) int64 { return ch.Base + int64(ch.Count) }

// hideEmpty removes the batches without records from read. One that ends at limit stays, because a consumer needs it to
// reach the end; if it is a control batch, it gets its marker back, and an imported gap becomes a marker.
func hideEmpty(read *stream.Read, limit int64, aborts *partition.AbortIndex) {
	if last := &read.Chunks[len(read.Chunks)-1]; endOf(last) == limit && isEmpty(last) {
		if b := batch.Batch(last.Data); b.Control() {
			last.Data = restoreMarker(b, aborts)
		} else if b.Imported() {
			*last = stream.Chunk{Base: limit - 1, Count: 1, Data: gapMarker(b)}
		}
	}
	read.Chunks = slices.DeleteFunc(read.Chunks, func(ch stream.Chunk) bool { return isEmpty(&ch) && endOf(&ch) < limit })
	read.Bytes = 0
	for _, ch := range read.Chunks {
		read.Bytes += len(ch.Data)
	}
}

// dropExcessMarker leaves a marker at the end of read to the next fetch, if read exceeds maxBytes with it. A marker is
// larger than the empty batch for which it stands, and only the first batch may exceed a request's limit.
func dropExcessMarker(read *stream.Read, maxBytes int) {
	last := len(read.Chunks) - 1
	if last > 0 && read.Bytes > maxBytes && batch.Batch(read.Chunks[last].Data).Control() {
		read.Bytes -= len(read.Chunks[last].Data)
		read.Chunks = read.Chunks[:last]
	}
}

func isEmpty(ch *stream.Chunk) bool {
	return len(ch.Data) == batch.HeaderSize && batch.Batch(ch.Data).Count() == 0
}

// restoreMarker returns a marker in place of an emptied control batch at the end of a log. Its transaction has no
// records left. If the transaction was aborted, it is among the newest entries of the abort index, which are in memory.
func restoreMarker(empty batch.Batch, aborts *partition.AbortIndex) batch.Batch {
	offset := empty.BaseOffset()
	newest := aborts.Find(offset, offset+1, func(partition.AbortSpan) []partition.AbortSpan { return nil })
	_, aborted := newest.Lookup(empty.ProducerID(), offset)
	marker := partition.Marker{ProducerID: empty.ProducerID(), ProducerEpoch: empty.ProducerEpoch(), Commit: !aborted}
	return markerFor(empty, marker)
}

// gapMarker returns a commit marker for the last offset of an imported gap, as the source has after a transaction. All
// clients step over one. It ends nothing, because the partition's own transactions begin after the imported offsets.
func gapMarker(gap batch.Batch) batch.Batch { return markerFor(gap, partition.Marker{Commit: true}) }

// markerFor returns the control batch of marker at the last offset of empty.
func markerFor(empty batch.Batch, marker partition.Marker) batch.Batch {
	offset := empty.NextOffset() - 1
	b, err := partition.NewState().MarkerBatch(marker, empty.MaxTimestamp())
	if err != nil {
		return batch.Empty(offset, empty.LeaderEpoch())
	}
	b.SetBaseOffset(offset)
	b.SetLeaderEpoch(empty.LeaderEpoch())
	return b
}
