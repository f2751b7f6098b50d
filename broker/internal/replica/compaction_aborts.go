package replica

import (
	"github.com/weirmq/weir/broker/partition"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

const (
	// abortWindowPages is how many pages of the abort index (the partition's list of aborted transactions, stored in its
	// log) a cleaning holds at a time, unless one offset needs more.
	abortWindowPages = 256
	// abortPageReads is how many of them it reads at once. Each read takes a block from the memory for cold reads.
	abortPageReads = 8
)

// abortWindow holds the aborted transactions of the offsets [from, set.Known) for a cleaning.
type abortWindow struct {
	from int64
	set  partition.AbortSet
}

// cover moves the window to hold offset from, and as much up to limit as fits. The caller must hold no stream.Read,
// because reading a page takes from the same memory.
func (w *abortWindow) cover(sc *host.Scope, p *Partition, from, limit int64) error {
	if w.from <= from && from < w.set.Known {
		return nil
	}
	index, durable := p.abortIndex()
	to := max(limit, from+1)
	pages := map[partition.AbortSpan][]partition.AbortSpan{}
	var scanned []partition.AbortSpan // aborts found by scanning the log, in place of pages that were lost in a gap

	for { // once for each level of the index
		var missing []pageKey
		set := index.Find(from, to, func(ref partition.AbortSpan) []partition.AbortSpan {
			if pages[ref] == nil && (len(pages)+len(missing) < abortWindowPages || ref.First <= from) {
				missing = append(missing, pageKey{id: p.ID, ref: ref})
			}
			return pages[ref]
		})
		if len(missing) == 0 {
			w.from, w.set = from, set.With(scanned)
			return nil
		}
		loaded := make([][]partition.AbortSpan, len(missing))
		err := fanout.Each(sc, p.ps.h, len(missing), abortPageReads, func(sc *host.Scope, i int) (err error) {
			key := &missing[i]
			if key.ref.Ref >= durable {
				return errCompactionStale
			}
			if p.ps.topics.skipGaps(p.ID, key.ref.Ref) > key.ref.Ref {
				key.from, key.to = from, to
			}
			loaded[i], err = p.ps.readAbortPage(sc, *key)
			return err
		})
		if err != nil {
			return err
		}
		for i, key := range missing {
			pages[key.ref] = loaded[i]
			if key.to > 0 {
				scanned, pages[key.ref] = append(scanned, loaded[i]...), []partition.AbortSpan{}
			}
		}
	}
}

// holds reports whether a chunk below set.Known has records of an aborted transaction.
func (w *abortWindow) holds(ch *stream.Chunk) (aborted bool) {
	if b, hasData := transactionalData(ch); hasData {
		_, aborted = w.set.Lookup(b.ProducerID(), ch.Base)
	}
	return aborted
}

func (p *Partition) abortIndex() (index partition.AbortIndex, highWatermark int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.State().Aborts(), p.log.HighWatermark()
}
