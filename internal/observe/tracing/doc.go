// Package tracing turns sampled requests into spans, and attaches the storage work that they share with other requests:
// WAL commits, uploads and object store reads. Spans are recorded after the fact, so a request that is not sampled
// carries no trace state. The package does no I/O; package otlp exports the spans.
package tracing
