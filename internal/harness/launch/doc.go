// Package launch builds, starts and stops the real processes that localcluster, the integration tests and the
// benchmarks run: weir servers, Apache Kafka, an S3 gateway and a browser.
//
// It knows a server only by its command line and its output. It imports only the standard library, so that the
// separate clients module can use it.
//
// Concurrency: Process, Output and FreeAddr are safe for concurrent use. Starting a Server or a Gateway must not
// overlap with other calls on it. A Chromium takes one call at a time.
package launch
