// Package manifest encodes and reads manifests: immutable objects that list other objects (their children) and the
// extents that each holds. A child is a data object or another manifest, so manifests form trees. Cluster metadata
// records only the roots, which keeps its size logarithmic in the number of objects.
//
// docs/internals/format/manifest.md describes the bytes. Package merge decides what to write.
//
// # Invariants
//
// Every object has at most one parent among the manifests that metadata can reach. A manifest's extents are sorted by
// stream, and all extents of a stream are in one page.
//
// # Concurrency
//
// A Reader is safe for concurrent use.
package manifest
