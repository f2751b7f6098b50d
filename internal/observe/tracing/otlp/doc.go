// Package otlp exports the spans of package tracing over OTLP/HTTP, with the OpenTelemetry SDK. It runs outside the
// simulator, and does not decide what is sampled. An Exporter is safe for concurrent use.
package otlp
