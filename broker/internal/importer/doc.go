// Package importer serves the requests with which weir import creates, describes, seals and promotes topics. Package
// replica appends their records. See docs/internals/format/import.md.
//
// The package keeps no state. Each change reads the topics from metadata and proposes their next version, and starts
// over if another change came first. So any broker can continue what another has begun.
//
// Concurrency: any task may call Service.Serve.
package importer
