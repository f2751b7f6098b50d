package server

import "github.com/weirmq/weir/broker/node"

var (
	metricQueueSent      = counter("queue_sent_total", "Messages that clients sent to queues through this broker.")
	metricQueueDelivered = counter("queue_delivered_total", "Deliveries from the queues that this broker leads.")
	metricQueueRemoved   = counter("queue_removed_total", "Messages that left a queue, or reached none.", "reason")
	metricQueueStalls    = counter("queue_stalls_total", "Times that a queue kept messages back; health says why.")
)

func collectQueues(n *node.Node, emit emitFunc) {
	c := &n.Broker().Counters().Queues
	emit(metricQueueSent, float64(c.Sent.Load()))
	emit(metricQueueDelivered, float64(c.Received.Load()))
	emit(metricQueueStalls, float64(c.Stalls.Load()))
	emit(metricQueueRemoved, float64(c.Accepted.Load()), "acknowledged")
	emit(metricQueueRemoved, float64(c.DeadLettered.Load()), "dead_lettered")
	emit(metricQueueRemoved, float64(c.Expired.Load()), "expired")
	emit(metricQueueRemoved, float64(c.Rejected.Load()), "rejected")
	emit(metricQueueRemoved, float64(c.Exhausted.Load()), "delivery_limit")
	emit(metricQueueRemoved, float64(c.Overflowed.Load()), "length_limit")
	emit(metricQueueRemoved, float64(c.Purged.Load()), "purged")
	emit(metricQueueRemoved, float64(c.Trimmed.Load()), "retention")
	emit(metricQueueRemoved, float64(c.Unroutable.Load()), "unroutable")
}
