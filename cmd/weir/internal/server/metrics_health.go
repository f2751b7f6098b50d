package server

import (
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/observe/failing"
)

var (
	metricReady        = gauge("ready", "1 if /readyz succeeds.")
	metricProblem      = gauge("health_problem", "1 while the node has a problem, by cause.", "cause")
	metricTaskFailing  = gauge("task_failing", "1 while a background task keeps failing.", "task")
	metricOffline      = gauge("offline_partitions", "Offline partitions of the cluster, as this node sees them.")
	metricLostObjects  = gauge("lost_objects", "Missing or corrupt objects whose loss is recorded and not accepted.")
	metricDamaged      = gauge("damaged_partitions", "Partitions with lost records or state that are not accepted.")
	metricScrubPasses  = counter("scrub_passes_total", "Times that this broker has looked for every live object.")
	metricScrubBytes   = counter("scrub_verified_bytes_total", "Bytes of objects that the scrub has read.")
	metricAllParts     = gauge("cluster_partitions", "Partitions of the cluster, internal topics included.")
	metricBrokers      = gauge("cluster_brokers", "Brokers of the cluster, by state.", "state")
	metricHasLeader    = gauge("controller_has_leader", "1 if this node's controller knows of a leader.")
	metricVoters       = gauge("controller_voters", "Voting members of the controller quorum.")
	metricTransactions = gauge("transactions_open", "Unfinished transactions that this broker coordinates.")
	metricOldestTxn    = gauge("transaction_oldest_age_seconds", "Age of the oldest open transaction, or 0.")
)

// emitFunc exports one sample.
type emitFunc = func(m metric, value float64, labels ...string)

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// collectHealth exports the node's health and its view of the cluster. n is nil while the node starts.
func collectHealth(n *node.Node, emit emitFunc) {
	report := nodeHealth(n)
	emit(metricReady, oneIf(report.Ready))
	for _, cause := range health.Causes {
		emit(metricProblem, oneIf(report.Has(cause)), string(cause))
	}
	for _, task := range failing.Tasks {
		emit(metricTaskFailing, oneIf(report.Fails(task)), task.Name)
	}
	if n == nil {
		return
	}
	emit(metricOffline, float64(report.OfflinePartitions))
	emit(metricLostObjects, float64(report.LostObjects))
	emit(metricDamaged, float64(report.DamagedPartitions))
	emit(metricAllParts, float64(n.PartitionCount().Total))
	collectMembers(n, emit)
	if b := n.Broker(); b != nil {
		count, oldest := b.OpenTransactions()
		emit(metricTransactions, float64(count))
		emit(metricOldestTxn, oldest.Seconds())
		passes, bytes := b.Scrubbed()
		emit(metricScrubPasses, float64(passes))
		emit(metricScrubBytes, float64(bytes))
	}
}

func collectMembers(n *node.Node, emit emitFunc) {
	var brokers []metadata.Broker
	n.Metadata().Read(func(s *metadata.State) { brokers = s.Brokers() })
	var live, draining, fenced float64
	for _, b := range brokers {
		live += oneIf(b.Live && !b.Draining)
		draining += oneIf(b.Live && b.Draining)
		fenced += oneIf(!b.Live && !b.Deregistered)
	}
	emit(metricBrokers, live, "live")
	emit(metricBrokers, draining, "draining")
	emit(metricBrokers, fenced, "fenced")
	if c := n.Controller(); c != nil {
		status, voters := c.Status(), 0.0
		for _, m := range status.Members {
			voters += oneIf(m.Voter)
		}
		emit(metricVoters, voters)
		emit(metricHasLeader, oneIf(status.Leads || status.Leader.Member != 0))
	}
}
