// Package merge keeps cluster metadata small and frees the dead space in shared objects. It has three operations,
// each committed by one ReplaceObjects command:
//
//   - copy rewrites the live extents of data objects, which joins small runs and drops dead bytes;
//   - index puts roots under a new manifest without reading or moving their data;
//   - prune rewrites the paths of a manifest tree that lead to dead data.
//
// A Compaction stores and commits the output of log compaction in the same way, with a CompactStreams command.
//
// policy.go decides what is due and does no I/O. docs/internals/merging.md explains the thresholds.
//
// # Invariants
//
// An object only loses references, so outputs built from any earlier view of metadata hold everything that is live
// when the command is applied. Outputs are stored before they are proposed; those of a failed job are garbage. Inputs
// are deleted by the collector, never here.
//
// # Concurrency
//
// Every broker runs a Merger, and the active broker with the lowest id does the work. Safety does not depend on that:
// metadata refuses a manifest whose input another merger has taken.
package merge
