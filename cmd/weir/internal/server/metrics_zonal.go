package server

import "github.com/weirmq/weir/broker/node"

var (
	metricZonalCalls  = counter("zonal_store_calls_total", "Calls to a zonal store, by operation.", "store_zone", "op")
	metricZonalErrors = counter("zonal_store_errors_total", "Calls to a zonal store that failed.", "store_zone", "op")
	metricZonalBytes  = counter("zonal_store_bytes_total", "Bytes sent to and from a zonal store.", "store_zone", "op")
	metricZonalTime   = counter("zonal_store_seconds_total", "Time spent in calls to a zonal store.", "store_zone", "op")

	metricZonalInUse   = gauge("zonal_stores_in_use", "Zonal stores that the WAL commits to; 0 while it uses the bucket.")
	metricZonalCommits = counter("zonal_commits_total", "WAL objects that became durable in zonal stores.")
	metricZonalHedges  = counter("zonal_hedges_total", "Further PUTs of WAL objects after a zonal store was slow.")
	metricZonalCopies  = counter("zonal_copies_total", "Zonal WAL objects that their writer copied to the bucket.")

	metricZonalFallbacks = counter("zonal_fallbacks_total",
		"WAL objects that were sent to zonal stores, but became durable in the bucket.")
)

// collectZonal exports the calls to the zonal stores. Their label is not "zone", which scrapers often give to the node.
func collectZonal(n *node.Node, emit emitFunc) {
	stores := node.ZonalTotals(n)
	for _, store := range stores {
		for _, t := range store.Totals {
			op := t.Op.String()
			emit(metricZonalCalls, float64(t.Calls), store.Zone, op)
			emit(metricZonalErrors, float64(t.Errors), store.Zone, op)
			emit(metricZonalBytes, float64(t.Bytes), store.Zone, op)
			emit(metricZonalTime, t.Busy.Seconds(), store.Zone, op)
		}
	}
	if n.Broker() == nil {
		return
	}
	stats := n.Broker().ZonalStats()
	if len(stores) == 0 && stats.Stores == 0 && stats.Commits == 0 {
		return
	}
	emit(metricZonalInUse, float64(stats.Stores))
	emit(metricZonalCommits, float64(stats.Commits))
	emit(metricZonalHedges, float64(stats.Hedges))
	emit(metricZonalFallbacks, float64(stats.Fallbacks))
	emit(metricZonalCopies, float64(stats.Copied))
}
