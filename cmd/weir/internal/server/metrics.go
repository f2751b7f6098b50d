package server

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/invariant"
)

// nodeCollector turns the node's plain counters into metrics when they are asked for.
type nodeCollector struct {
	current func() *node.Node
	prices  cost.Prices
}

// metric is one exported number.
type metric struct {
	desc *prometheus.Desc
	kind prometheus.ValueType
}

func counter(name, help string, labels ...string) metric {
	return metric{prometheus.NewDesc("weir_"+name, help, labels, nil), prometheus.CounterValue}
}

func gauge(name, help string, labels ...string) metric {
	return metric{prometheus.NewDesc("weir_"+name, help, labels, nil), prometheus.GaugeValue}
}

var (
	metricConnections = gauge("kafka_connections", "Open client connections.")
	metricBadRequests = counter("kafka_bad_requests_total", "Connections closed because of invalid requests.")
	metricHints       = counter("kafka_failover_hints_total", "Hints that told a client connection of a lost broker.")
	metricRequests    = counter("kafka_requests_total", "Requests completed, by API key.", "key")
	metricRequestTime = counter("kafka_request_seconds_total", "Time from reading a request to responding, by API key.",
		"key")
	metricProduced      = counter("produce_batches_total", "Record batches appended.")
	metricProducedBytes = counter("produce_bytes_total", "Record bytes appended.")
	metricDuplicates    = counter("produce_duplicates_total", "Duplicate record batches detected.")
	metricProducerBytes = gauge("producer_state_bytes", "Memory used by the producer state of all partitions.")
	metricProducerLimit = gauge("producer_state_limit_bytes", "Producer state at which new producers are refused.")
	metricProducersGone = counter("producers_expired_total", "Idle producers that a partition has forgotten.")
	metricProducersHeld = counter("producers_refused_total", "Batches of new producers refused for lack of memory.")
	metricClientBytes   = gauge("client_memory_bytes", "Estimated memory of all state that clients create.")
	metricClientLimit   = gauge("client_memory_limit_bytes", "Most memory for client state, with all it may borrow.")
	metricClientLoan    = gauge("client_memory_borrowed_bytes", "WAL buffers given up to make room for client state.")
	metricTrimmed       = counter("trimmed_records_total", "Records deleted by retention and DeleteRecords.")
	metricTrimErrors    = counter("retention_errors_total", "Retention checks that failed and will be retried.")
	metricFetched       = counter("fetch_bytes_total", "Record bytes returned in fetch responses.")
	metricFrames        = counter("wal_frames_total", "Frames committed to the WAL.")
	metricSyncs         = counter("wal_syncs_total", "Syncs of the WAL, superblocks included.")
	metricWALBytes      = counter("wal_bytes_total", "Bytes committed to the WAL, frame overhead included.")
	metricWALWaits      = counter("wal_waits_total", "Appends that waited for WAL space.")
	metricWALDelayed    = counter("wal_delayed_commits_total", "WAL commits that the commit policy delayed.")
	metricWALDelay      = counter("wal_commit_delay_seconds_total", "Time by which the commit policy delayed commits.")
	metricWALBudget     = gauge("wal_budget_puts_per_second", "Request budget of the object WAL; 0 if it has none.")
	metricWALTokens     = gauge("wal_budget_tokens", "PUTs that the object WAL has saved; below 0, the next one waits.")
	metricWALBudgetWait = counter("wal_budget_wait_seconds_total", "Time for which WAL objects waited for the budget.")
	metricWALHedges     = counter("wal_hedged_puts_total", "Extra PUTs that the object WAL sent for slow ones.")
	metricWALUsed       = gauge("wal_used_bytes", "WAL bytes in use.")
	metricWALCapacity   = gauge("wal_capacity_bytes",
		"WAL capacity in bytes. For an object WAL, the bytes at which it is full with objects of the current size.")
	metricPending       = gauge("upload_pending_bytes", "Record bytes in the WAL that are pending upload.")
	metricStoreCalls    = counter("store_calls_total", "Object store calls, by operation.", "op")
	metricStoreErrors   = counter("store_errors_total", "Object store calls that failed, by operation.", "op")
	metricStoreBytes    = counter("store_bytes_total", "Object bytes transferred, by operation.", "op")
	metricStoreTime     = counter("store_seconds_total", "Time spent in object store calls, by operation.", "op")
	metricMerges        = counter("merge_jobs_total", "Background merge jobs committed.")
	metricMergeFailures = counter("merge_failures_total", "Background merge rounds that failed.")
	metricMergeBytes    = counter("merge_written_bytes_total", "Bytes of copies and manifests written by merging.")
	metricCompactions   = counter("compactions_total", "Log compactions of a partition committed.")
	metricCompactErrors = counter("compaction_failures_total", "Log compactions that failed.")
	metricCompactBytes  = counter("compaction_written_bytes_total", "Record bytes written by committed log compactions.")
	metricApplied       = gauge("metadata_applied_index", "Last metadata log index applied by this node.")
	metricLevel         = gauge("feature_level", "Feature level of the cluster.")
	metricLeads         = gauge("controller_leads", "1 if this node is the controller leader.")
	metricTerm          = gauge("controller_term", "Current Raft term of this node's controller.")
	metricMetadata      = gauge("metadata_bytes", "Estimated size of the metadata in the controller's log.")
	metricMetadataMax   = gauge("metadata_max_bytes", "Maximum metadata size that the controller can store.")
	metricLease         = gauge("lease_left_seconds", "Time remaining on the broker's lease; 0 if it has none.")
	metricInvariants    = counter("invariant_checks_total", "Evaluations of each named invariant.", "name")
)

// Describe implements prometheus.Collector; the collector is unchecked.
func (c *nodeCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *nodeCollector) Collect(out chan<- prometheus.Metric) {
	emit := func(m metric, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(m.desc, m.kind, v, labels...)
	}
	for _, count := range invariant.Counts() {
		emit(metricInvariants, float64(count.Count), count.Name.String())
	}
	n := c.current()
	collectHealth(n, emit)
	if n == nil {
		return
	}
	c.collectCluster(n, emit)
	collectElastic(n, emit)
	collectCost(n, c.prices, emit)
	collectLag(n, emit)
	collectWALStore(n, emit)
	collectZonal(n, emit)
	if n.Broker() == nil {
		return
	}
	b := n.Broker().Counters()
	collectQueues(n, emit)
	collectRouting(n, emit)
	emit(metricConnections, float64(b.Connections.Load()))
	emit(metricBadRequests, float64(b.BadRequests.Load()))
	emit(metricHints, float64(b.FailoverHints.Load()))
	emit(metricProduced, float64(b.ProduceBatch.Load()))
	emit(metricProducedBytes, float64(b.ProduceBytes.Load()))
	emit(metricDuplicates, float64(b.Duplicates.Load()))
	emit(metricProducerBytes, float64(b.ProducerStateBytes.Load()))
	emit(metricProducerLimit, float64(b.ProducerStateLimit.Load()))
	emit(metricProducersGone, float64(b.ProducersExpired.Load()))
	emit(metricProducersHeld, float64(b.ProducersRefused.Load()))
	emit(metricClientBytes, float64(b.ClientMemoryBytes.Load()))
	emit(metricClientLimit, float64(b.ClientMemoryLimit.Load()))
	emit(metricClientLoan, float64(b.ClientMemoryBorrowed.Load()))
	emit(metricTrimmed, float64(b.TrimmedRecords.Load()))
	emit(metricTrimErrors, float64(b.RetentionErrors.Load()))
	emit(metricFetched, float64(b.FetchBytes.Load()))
	emit(metricMerges, float64(b.Merge.Jobs.Load()))
	emit(metricMergeFailures, float64(b.Merge.Failures.Load()))
	emit(metricMergeBytes, float64(b.Merge.WrittenBytes.Load()))
	emit(metricCompactions, float64(b.Compactions.Load()))
	emit(metricCompactErrors, float64(b.CompactionErrors.Load()))
	emit(metricCompactBytes, float64(b.CompactedBytes.Load()))
	for key := range b.Requests {
		if v := b.Requests[key].Load(); v > 0 {
			name := kmsg.NameForKey(int16(key))
			if name == "Unknown" {
				name = strconv.Itoa(key)
			}
			emit(metricRequests, float64(v), name)
			emit(metricRequestTime, float64(b.RequestNanos[key].Load())/1e9, name)
		}
	}
	c.collectStorage(n, emit)
	collectReads(n.Broker().Engine().Stats(), emit)
	collectUploads(n.Broker(), emit)
	collectListeners(n.Broker().Endpoints(), emit)
	collectHeldBack(n.Broker().HeldBack(), emit)
}

// collectCluster tells what the node is in its cluster; a server by itself leads it.
func (c *nodeCollector) collectCluster(n *node.Node, emit func(metric, float64, ...string)) {
	n.Metadata().Read(func(s *metadata.State) {
		index, _ := s.Index()
		emit(metricApplied, float64(index))
		emit(metricLevel, float64(s.Level()))
	})
	if k := n.Controller(); k != nil {
		leads, term := k.Leads()
		emit(metricTerm, float64(term))
		emit(metricLeads, map[bool]float64{true: 1}[leads])
		stats := k.Stats()
		emit(metricMetadata, float64(stats.Metadata))
		emit(metricMetadataMax, float64(stats.MetadataMax))
	}
	if left, has := n.LeaseLeft(); has {
		emit(metricLease, left.Seconds())
	}
}

func (c *nodeCollector) collectStorage(n *node.Node, emit func(metric, float64, ...string)) {
	w := n.Broker().Log().Stats()
	emit(metricFrames, float64(w.Frames))
	emit(metricSyncs, float64(w.Syncs))
	emit(metricWALBytes, float64(w.Bytes))
	emit(metricWALWaits, float64(w.Waits))
	emit(metricWALDelayed, float64(w.Delayed))
	emit(metricWALDelay, w.DelayTime.Seconds())
	emit(metricWALBudget, w.Budget)
	emit(metricWALTokens, w.Tokens)
	emit(metricWALBudgetWait, w.BudgetWait.Seconds())
	emit(metricWALHedges, float64(w.Hedges))
	used, capacity := n.Broker().WALUsage()
	emit(metricWALUsed, float64(used))
	emit(metricWALCapacity, float64(capacity))
	emit(metricPending, float64(n.Broker().Engine().Stats().PendingBytes))
	for _, t := range n.Store().Totals() {
		op := t.Op.String()
		emit(metricStoreCalls, float64(t.Calls), op)
		emit(metricStoreErrors, float64(t.Errors), op)
		emit(metricStoreBytes, float64(t.Bytes), op)
		emit(metricStoreTime, t.Busy.Seconds(), op)
	}
}
