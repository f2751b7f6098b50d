package server

import (
	"os"
	"runtime/debug"

	"github.com/weirmq/weir/broker"
)

var (
	metricUploadsInFlight  = gauge("uploads_in_flight", "Upload PUTs in progress.")
	metricPendingAge       = gauge("upload_pending_age_seconds", "Age of the oldest record that is pending upload.")
	metricUploadErrors     = counter("upload_errors_total", "Upload PUTs that failed after the store's retries.")
	metricStoreFull        = gauge("upload_store_full", "1 while uploads wait for space in the object store.")
	metricBackpressure     = gauge("backpressure_level", "From 0 (appends are not delayed) to 1 (the WAL is full).")
	metricBackpressureTime = counter("backpressure_seconds_total", "Time that backpressure delayed appends.")
	metricBandwidthBytes   = counter("bandwidth_bytes_total", "Bytes through the bandwidth limiter, by class.", "class")
	metricBandwidthWait    = counter("bandwidth_wait_seconds_total", "Time waiting for bandwidth, by class.", "class")
	metricPacedWait        = counter("backlog_paced_seconds_total", "Time that backlog fetches waited behind producers.")
	metricResident         = gauge("memory_resident_bytes", "Resident set size of the process (Linux only).")
	metricGoLimit          = gauge("memory_go_limit_bytes", "Memory limit of the Go runtime.")
)

func collectUploads(b *broker.Broker, emit func(metric, float64, ...string)) {
	emit(metricResident, float64(procSize(os.DirFS("/"), "proc/self/status", "VmRSS:")))
	emit(metricGoLimit, float64(debug.SetMemoryLimit(-1)))
	s := b.Engine().Stats()
	emit(metricUploadsInFlight, float64(s.PutsInFlight))
	emit(metricPendingAge, b.Engine().PendingAge().Seconds())
	emit(metricUploadErrors, float64(s.PutErrors))
	emit(metricStoreFull, map[bool]float64{true: 1}[s.StoreFull])
	emit(metricBackpressure, s.Backpressure)
	emit(metricBackpressureTime, s.BackpressureTime.Seconds())
	emit(metricPacedWait, b.Bandwidth().Pacer.TotalWait().Seconds())
	for _, u := range b.Bandwidth().Usage() {
		emit(metricBandwidthBytes, float64(u.Bytes), u.Class.String())
		emit(metricBandwidthWait, u.Waited.Seconds(), u.Class.String())
	}
}
