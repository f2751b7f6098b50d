package replica

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// Import copies the offsets [From, To) of a Kafka partition. Each of its batches, and each gap between them, is an
// Append that takes effect only if the log ends exactly where it begins. So a retry or a second copier can neither
// repeat nor shift a record (rule 113).
type Import struct {
	From, To    int64
	Batches     []byte // as the source served them; Submit changes their headers
	SourceEpoch int32  // at To-1

	// With Continues, the log counts as ending elsewhere unless an import of the same Chain wrote its last batch.
	Chain     uint64
	Continues bool

	// Done gets To as Appended.Base. If the log ended elsewhere, it gets partition.ErrOffsetOutOfRange and that end, once
	// the end is durable. After any error, a part of the import may be in the log.
	Done Completion
}

// Submit validates all batches and copies them into the WAL. Like Append.Submit, it does not wait for durability.
func (m Import) Submit(sc *host.Scope, until host.Time, p *Partition) {
	if err := m.prepare(sc, until, p); err != nil {
		m.Done.Complete(Appended{-1, -1, -1}, err)
		return
	}
	for b := range m.pieces {
		piece := &importPiece{done: m.Done, last: b.NextOffset() == m.To, chain: m.Chain, continues: m.Continues}
		piece.append = Append{Done: piece, NoWait: true, imported: true, part: p, data: b}
		piece.append.Submit(sc, until)
		if !piece.placed() {
			return
		}
	}
}

// prepare checks the format of the batches and marks them as imported. The topic's limits do not apply, because the
// source has accepted the records, perhaps under other settings.
func (m Import) prepare(sc *host.Scope, until host.Time, p *Partition) error {
	if _, err := p.limitsFor(sc, true); err != nil {
		return err
	}
	if m.To > metadata.MaxImportedOffset {
		return Explain(ErrInvalidRecords, "offsets above 2^62 cannot be imported")
	}
	for rest, next := m.Batches, m.From; len(rest) > 0; {
		b, err := batch.ParseSource(rest)
		if err != nil {
			return classify(ErrInvalidRecords, fmt.Errorf("the first batch from offset %d on: %w", next, err))
		}
		if b.BaseOffset() < next || b.BaseOffset() >= m.To || b.NextOffset() > m.To {
			return Explain(ErrInvalidRecords, fmt.Sprintf("a batch has the offsets from %d to %d, outside of %d to %d",
				b.BaseOffset(), b.NextOffset(), next, m.To))
		}
		if err := checkImportedRecords(sc, until, &p.ps.records, b); err != nil {
			return err
		}
		b.MarkImported()
		rest, next = rest[len(b):], b.NextOffset()
	}
	return nil
}

func checkImportedRecords(sc *host.Scope, until host.Time, checker *recordChecker, b batch.Batch) error {
	if b.Count() == 0 { // it becomes part of a gap
		return nil
	}
	all, err := checker.scan(sc, until, b, maxDecompressedBytes, nil)
	switch {
	case errors.Is(err, host.ErrTimeout), err != nil && sc.Err() != nil:
		return Explain(ErrTimeout, "timed out waiting to decompress a batch; nothing was appended")
	case err != nil:
		return classify(ErrInvalidRecords, fmt.Errorf("the batch at offset %d: %w", b.BaseOffset(), err))
	case !b.LogAppendTime():
		b.CorrectMaxTimestamp(max(all.MaxTimestamp, batch.NoTimestamp))
	}
	return nil
}

// pieces yields batches that cover [From, To) exactly: the prepared ones that have records, and empty ones between.
func (m Import) pieces(yield func(batch.Batch) bool) {
	next := m.From
	for rest := batch.Batch(m.Batches); len(rest) > 0; rest = rest[rest.Size():] {
		b := rest[:rest.Size()]
		if b.Count() == 0 {
			continue
		}
		// A gap takes the epoch of the batch after it. The source's log reaches at least that far in that epoch.
		if !yieldGap(next, b.BaseOffset(), b.SourceEpoch(), yield) || !yield(b) {
			return
		}
		next = b.NextOffset()
	}
	yieldGap(next, m.To, m.SourceEpoch, yield)
}

func yieldGap(from, to int64, sourceEpoch int32, yield func(batch.Batch) bool) bool {
	for ; from < to; from += batch.GapMax {
		if !yield(batch.Gap(from, min(from+batch.GapMax, to), sourceEpoch)) {
			return false
		}
	}
	return true
}

// importPiece is one Append of an Import. Appends become durable in order, so the last piece that was submitted speaks
// for the whole import.
type importPiece struct {
	append Append
	done   Completion
	last   bool

	chain     uint64
	continues bool
}

func (x *importPiece) placed() bool { return x.append.size > 0 }

// Complete implements Completion.
func (x *importPiece) Complete(at Appended, err error) {
	if x.placed() && !x.last {
		return
	}
	if err == nil {
		at.Base, at.AppendTime = x.append.end, -1
	}
	if err == nil && !x.placed() {
		err = Explain(partition.ErrOffsetOutOfRange, fmt.Sprintf("the log ends at offset %d", at.Base))
	}
	x.done.Complete(at, err)
}

// importPosition sets out to the end of the log, and to the source's leader epoch that the last batch holds.
func (p *Partition) importPosition(sc *host.Scope, m marks, out *Position) error {
	epoch := int32(-1)
	if m.logStart < m.end {
		read, err := p.Stream.Read(sc, m.end-1, m.end, 1, false)
		if err != nil {
			return classify(ErrStorage, err)
		}
		defer read.Release()
		if len(read.Chunks) > 0 {
			epoch = batch.Batch(read.Chunks[0].Data).SourceEpoch()
		}
	}
	*out = Position{Offset: m.end, Timestamp: int64(epoch), LeaderEpoch: m.epoch}
	return nil
}
