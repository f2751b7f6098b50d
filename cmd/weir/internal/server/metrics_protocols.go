package server

import (
	"strings"

	"github.com/weirmq/weir/broker"
)

var (
	metricListenerConnections = gauge("listener_connections", "Open client connections.", "protocol", "listener")
	metricListenerRequests    = counter("listener_requests_total", "Requests or packets of the protocols besides Kafka's.",
		"protocol", "listener")
	metricListenerErrors = counter("listener_errors_total", "Such requests that failed or ended their connection.",
		"protocol", "listener")
	metricListenerBytes = counter("listener_bytes_total", "Bytes of the protocols besides Kafka's, in and out.",
		"protocol", "listener", "direction")
	metricListenerMessages = counter("listener_messages_total", "Messages of the protocols besides Kafka's, in and out.",
		"protocol", "listener", "direction")
	metricHeldBack = gauge("connections_held_back",
		"Publishers that wait for their own window (client), the WAL's request budget (budget) or the broker (unread).",
		"protocol", "cause")
	metricUnread = counter("connections_unread_seconds_total",
		"Time for which connections were not read. Requests that wait meanwhile are in no latency metric.", "protocol")
)

func collectHeldBack(sums []*broker.HeldBack, emit func(metric, float64, ...string)) {
	for _, sum := range sums {
		protocol := strings.ToLower(sum.Protocol)
		emit(metricUnread, sum.Unread.Seconds(), protocol)
		for cause, connections := range sum.Connections {
			emit(metricHeldBack, float64(connections), protocol, cause)
		}
	}
}

// collectListeners reports the traffic of each listener. Kafka's requests have metrics of their own, by API.
func collectListeners(endpoints []broker.Endpoint, emit func(metric, float64, ...string)) {
	for _, e := range endpoints {
		c, protocol := e.Counters, strings.ToLower(e.Protocol)
		emit(metricListenerConnections, float64(c.Connections.Load()), protocol, e.Listener)
		if protocol == "kafka" {
			continue
		}
		emit(metricListenerRequests, float64(c.Requests.Load()), protocol, e.Listener)
		emit(metricListenerErrors, float64(c.Errors.Load()), protocol, e.Listener)
		emit(metricListenerBytes, float64(c.BytesIn.Load()), protocol, e.Listener, "in")
		emit(metricListenerBytes, float64(c.BytesOut.Load()), protocol, e.Listener, "out")
		emit(metricListenerMessages, float64(c.MessagesIn.Load()), protocol, e.Listener, "in")
		emit(metricListenerMessages, float64(c.MessagesOut.Load()), protocol, e.Listener, "out")
	}
}
