package workload

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/sim/check"
)

type listedAbort = kmsg.FetchResponseTopicPartitionAbortedTransaction

// seenAbort is an aborted transaction of which a consumer has read the last batch, the marker and all between them.
type seenAbort struct {
	check.Partition
	producer, data, marker int64
}

// checkShape requires of a read_committed response what clients other than Kafka's own rely on (rule 67).
func (a *actor) checkShape(read *committedFetch, listed []listedAbort) error {
	for _, b := range read.batches {
		switch {
		case b.Count() > 0:
		case b.Control():
			return fmt.Errorf("the control batch at offset %d is empty", b.BaseOffset())
		case len(read.batches) == 1 && b.NextOffset() == read.logStart+1: // every client moves on by one offset
		case b.NextOffset() < read.LastStable:
			return fmt.Errorf("the batch at offset %d is empty, and the log continues after it", b.BaseOffset())
		}
	}
	indexLost := slices.Contains(a.c.lostIndexes, read.Partition)
	if indexLost || len(read.batches) == 0 {
		return nil
	}
	a.noteAborts(read)
	for _, seen := range a.aborts {
		if read.overlaps(seen) && !slices.ContainsFunc(listed, seen.matches) {
			return fmt.Errorf("the response ends at offset %d and does not list the transaction of producer %d that has "+
				"offset %d and is aborted at offset %d", read.To, seen.producer, seen.data, seen.marker)
		}
	}
	return nil
}

// noteAborts remembers the aborted transactions that a response shows by its batches alone.
func (a *actor) noteAborts(read *committedFetch) {
	open := map[int64]int64{} // by producer: its last batch since its last marker
	next := read.batches[0].BaseOffset()
	for _, b := range read.batches {
		if b.BaseOffset() > next { // a marker may have been there
			clear(open)
		}
		next = b.NextOffset()
		if !b.Control() {
			if b.Transactional() {
				open[b.ProducerID()] = b.BaseOffset()
			}
			continue
		}
		data, isOpen := open[b.ProducerID()]
		delete(open, b.ProducerID())
		seen := seenAbort{read.Partition, b.ProducerID(), data, b.BaseOffset()}
		key, _, _ := b.ControlRecord()
		if isOpen && bytes.Equal(key, abortMarkerKey) && !slices.Contains(a.aborts, seen) {
			a.aborts = append(a.aborts, seen)
		}
	}
}

// overlaps reports whether the response has the marker of a transaction, or ends while the transaction is open.
func (read *committedFetch) overlaps(seen seenAbort) bool {
	if seen.Partition != read.Partition || seen.data >= read.To || seen.marker < read.From {
		return false
	}
	isMarker := func(b batch.Batch) bool { return b.BaseOffset() == seen.marker }
	return seen.marker >= read.To || slices.ContainsFunc(read.batches, isMarker)
}

func (seen seenAbort) matches(listed listedAbort) bool {
	return listed.ProducerID == seen.producer && listed.FirstOffset <= seen.data
}
