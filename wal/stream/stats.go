package stream

import (
	"time"

	"github.com/weirmq/weir/wal"
)

// Stats counts what an engine did since it was made, and what it holds.
type Stats struct {
	Appends, AppendBytes uint64
	IndexWaits           uint64        // appends that waited for room in the index
	BackpressureTime     time.Duration // total delay of appends

	TailReads, ObjectReads uint64 // entries
	OwedReads              uint64 // entries that another log owes
	LogReads, LogReadBytes uint64
	BlockHits              uint64 // blocks found in the block cache
	Gets, GetBytes         uint64 // reads from the store
	BlockMisses            uint64 // blocks loaded from the store
	Hedges, HedgeWins      uint64 // second requests for slow GETs, and those that finished first
	ReadAheadUnusedBytes   uint64 // loaded ahead and released unread

	BlockCacheBytes, BlockCachePinnedBytes int64 // at the time of the call
	ColdReaders                            int   // Readers that have streams to load, at the time of the call
	LargeReadsWaiting                      int   // large entries that wait for memory, at the time of the call

	Puts, PutErrors, PutBytes uint64
	Commits                   uint64
	Verdicts                  [Refused + 1]uint64 // by Verdict; entry 0 counts those that are none
	RefusedRanges             uint64              // ranges that are not committed any more
	Holes                     uint64              // found by recovery or by a read
	Evictions                 uint64              // slabs let go
	Recovered                 uint64              // entries taken over from recovery
	RecoveredDone             uint64              // entries recovery found that owe nothing

	// State at the time of the call.
	Streams, OwingRanges int
	IndexEntries         int
	CacheSlabs           int
	PendingBytes         int64         // wait for upload
	UploadStall          time.Duration // for so long they have been due, and every try was in vain
	Trim                 wal.Position
	PutsInFlight         int
	Backpressure         float64 // from 0 (appends are not delayed) to 1 (the WAL is full)
	StoreFull            bool    // uploads wait for space in the store
}

// Stats returns a copy of the counters.
func (e *Engine) Stats() Stats {
	e.mu.Lock()
	defer e.mu.Unlock()
	s := e.stats
	e.objects.report(&s)
	s.LargeReadsWaiting = e.largeEntries.waitingLoads() + e.largeBlocks.waitingLoads()
	s.Streams, s.OwingRanges, s.IndexEntries = len(e.streams), len(e.owing)+e.idle.count, e.entries
	s.CacheSlabs, s.PendingBytes, s.Trim = len(e.slabs), e.pending, e.trimmed
	s.PutsInFlight, s.StoreFull = e.uploads.running, e.uploads.storeFull
	s.Backpressure, _ = e.pressure.level()
	if e.pending > 0 && e.tried != 0 {
		s.UploadStall = e.h.Now().Sub(e.tried)
	}
	return s
}
