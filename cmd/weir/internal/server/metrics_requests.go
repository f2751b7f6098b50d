package server

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/node"
)

var (
	metricRequestLatency = latencyDesc("kafka_request", "Time from reading a request to responding, by API key.", "key")
	metricWALLatency     = latencyDesc("wal_commit", "Time from starting a WAL write until it is durable.")
	metricUploadLatency  = latencyDesc("upload", "Time from an object's first PUT until its metadata commit.")
	metricReadLatency    = latencyDesc("store_read", "Duration of object store reads for streams, retries included.")

	metricErrors = counter("kafka_errors_total",
		"Error codes in responses, partition-level codes included, by API key and error.", "key", "error")
	metricTopicBytesIn    = counter("topic_produce_bytes_total", "Record bytes appended, by topic.", "topic")
	metricTopicBytesOut   = counter("topic_fetch_bytes_total", "Record bytes returned to consumers, by topic.", "topic")
	metricTopicRecordsIn  = counter("topic_produce_records_total", "Records appended, by topic.", "topic")
	metricTopicRecordsOut = counter("topic_fetch_records_total", "Records returned to consumers, by topic.", "topic")

	metricThrottled    = counter("quota_throttled_requests_total", "Requests that exceeded a client quota.", "quota")
	metricThrottleTime = counter("quota_throttle_seconds_total", "Sum of the throttle times of requests.", "quota")
)

func latencyDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("weir_"+name+"_duration_seconds", help, labels, nil)
}

func registerRequestMetrics(reg *prometheus.Registry, current func() *node.Node) {
	reg.MustRegister(&requestCollector{current})
}

// requestCollector exports the latencies, errors and traffic of a broker's request path.
type requestCollector struct{ current func() *node.Node }

// Describe implements prometheus.Collector; the collector is unchecked.
func (*requestCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c *requestCollector) Collect(out chan<- prometheus.Metric) {
	n := c.current()
	if n == nil || n.Broker() == nil {
		return
	}
	emit := func(m metric, v float64, labels ...string) {
		out <- prometheus.MustNewConstMetric(m.desc, m.kind, v, labels...)
	}
	b := n.Broker().Counters()
	out <- latencyHistogram(metricWALLatency, &b.WALCommitLatency, b.WALCommitLatency.Nanos.Load())
	out <- latencyHistogram(metricUploadLatency, &b.UploadLatency, b.UploadLatency.Nanos.Load())
	out <- latencyHistogram(metricReadLatency, &b.StoreReadLatency, b.StoreReadLatency.Nanos.Load())
	for key := range b.Requests {
		name := kmsg.NameForKey(int16(key))
		if b.Requests[key].Load() > 0 {
			out <- latencyHistogram(metricRequestLatency, &b.RequestLatency[key], b.RequestNanos[key].Load(), name)
		}
		for code, count := range b.Errors[key].All {
			emit(metricErrors, float64(count), name, errorLabel(code))
		}
	}
	throttled := func(quota string, requests, nanos int64) {
		emit(metricThrottled, float64(requests), quota)
		emit(metricThrottleTime, float64(nanos)/1e9, quota)
	}
	throttled("producer_byte_rate", b.ProduceThrottled.Requests.Load(), b.ProduceThrottled.Nanos.Load())
	throttled("consumer_byte_rate", b.FetchThrottled.Requests.Load(), b.FetchThrottled.Nanos.Load())
	throttled("request_percentage", b.RequestThrottled.Requests.Load(), b.RequestThrottled.Nanos.Load())
	for _, t := range n.Broker().TopicTraffic() {
		emit(metricTopicBytesIn, float64(t.BytesIn), t.Topic)
		emit(metricTopicBytesOut, float64(t.BytesOut), t.Topic)
		emit(metricTopicRecordsIn, float64(t.RecordsIn), t.Topic)
		emit(metricTopicRecordsOut, float64(t.RecordsOut), t.Topic)
	}
}

type latencyBuckets interface {
	Cumulative() (total uint64, byBound map[float64]uint64)
}

func latencyHistogram(desc *prometheus.Desc, b latencyBuckets, nanos int64, labels ...string) prometheus.Metric {
	total, byBound := b.Cumulative()
	return prometheus.MustNewConstHistogram(desc, total, float64(nanos)/1e9, byBound, labels...)
}

// errorLabel returns Kafka's name for an error code, or the number if the name is not known.
func errorLabel(code int16) string {
	if e := kerr.TypedErrorForCode(code); e != nil && e.Code == code {
		return e.Message
	}
	return strconv.Itoa(int(code))
}
