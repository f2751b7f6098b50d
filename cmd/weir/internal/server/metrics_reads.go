package server

import "github.com/weirmq/weir/wal/stream"

var (
	metricReadBatches  = counter("read_batches_total", "Record batches read, by source.", "source")
	metricColdReaders  = gauge("cold_readers", "Connections that read outside the tail cache.")
	metricColdGets     = counter("cold_read_gets_total", "GETs for blocks and object indexes, hedges included.")
	metricColdBytes    = counter("cold_read_bytes_total", "Bytes requested by the GETs of cold reads.")
	metricHedges       = counter("cold_read_hedges_total", "Second requests for slow GETs.")
	metricHedgeWins    = counter("cold_read_hedge_wins_total", "Hedges that finished before the original GET.")
	metricReadUnused   = counter("read_ahead_unused_bytes_total", "Bytes read ahead and released unread.")
	metricBlockLookups = counter("block_cache_lookups_total", "Block cache lookups, by result.", "result")
	metricBlockBytes   = gauge("block_cache_bytes", "Bytes in the block cache, loading blocks included.")
	metricBlockPinned  = gauge("block_cache_pinned_bytes", "Bytes of the block cache that readers hold.")
	metricLargeWaiting = gauge("large_reads_waiting", "Batches above 2 MiB whose readers wait for memory.")
)

// collectReads reports the read path of the broker's own engine.
func collectReads(s stream.Stats, emit func(metric, float64, ...string)) {
	emit(metricReadBatches, float64(s.TailReads), "tail")
	emit(metricReadBatches, float64(s.ObjectReads), "object")
	emit(metricReadBatches, float64(s.OwedReads), "peer")
	emit(metricColdReaders, float64(s.ColdReaders))
	emit(metricColdGets, float64(s.Gets))
	emit(metricColdBytes, float64(s.GetBytes))
	emit(metricHedges, float64(s.Hedges))
	emit(metricHedgeWins, float64(s.HedgeWins))
	emit(metricReadUnused, float64(s.ReadAheadUnusedBytes))
	emit(metricBlockLookups, float64(s.BlockHits), "hit")
	emit(metricBlockLookups, float64(s.BlockMisses), "miss")
	emit(metricBlockBytes, float64(s.BlockCacheBytes))
	emit(metricBlockPinned, float64(s.BlockCachePinnedBytes))
	emit(metricLargeWaiting, float64(s.LargeReadsWaiting))
}
