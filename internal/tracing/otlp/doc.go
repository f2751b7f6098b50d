// Package otlp exports the spans of package tracing over OTLP/HTTP, with the OpenTelemetry SDK. It runs outside the
// simulator.
package otlp
