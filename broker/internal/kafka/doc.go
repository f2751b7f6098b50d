// Package kafka speaks the Kafka wire protocol. It decodes requests, calls the [Backend], and translates Go errors to
// error codes (errors.go). It assigns no offsets and checks no fence. Package frontend owns its connections, and
// package access its clients' logins, ACLs and quotas.
//
// Each API is one file, api_NN_name.go, and one row in versions.go.
//
// A connection has a reader task, which decodes requests and submits appends. While responses are pending it also has
// a responder task, which runs the handlers and writes the responses in request order. A Produce request that adds
// partitions to a transaction has a task of its own; see enrollments. Batches for partitions that are about to open
// are appended by another task; see heldBatches.
package kafka
