// Package merge keeps cluster metadata small and frees the dead space in shared objects. It has three operations,
// each committed by one ReplaceObjects command:
//
//   - copy rewrites the live extents of data objects, which joins small runs and drops dead bytes;
//   - index puts roots under a new manifest without reading or moving their data;
//   - prune rewrites the paths of a manifest tree that lead to dead data.
//
// A Compaction stores and commits the output of log compaction in the same way, with a CompactStreams command. A
// Pacer bounds the space that compactions take.
//
// policy.go decides what is due and does no I/O.
//
// Merging has no flags, and uses the lowest bandwidth class. docs/reference/limits.md lists its limits.
//
// # Roots, runs and manifests
//
// A root is an object that metadata refers to directly. A run is consecutive offsets of one partition in one object.
// A manifest is an object that lists other objects, its children.
//
// A copy writes data objects of up to 32 MiB, sorted by partition. An index writes one manifest
// (docs/internals/format/manifest.md), which replaces its inputs in metadata. A prune releases dead children, and
// copies the live part of mostly dead ones.
//
// Manifests can contain manifests, so metadata grows with the logarithm of the number of objects: at 10,000
// partitions, ten times the history adds one tier. A cold read costs up to two extra GETs per manifest level, which
// the broker caches.
//
// An object's bytes are live while a partition still needs them, and dead afterwards. The broker measures the live
// bytes of a new object at once. If the objects hold more than 4,096 partitions, it measures the older objects less
// often, and reclaims their dead bytes that much later. At 100,000 partitions, it measures them once in 25 rounds.
//
// # When objects are merged
//
// Roots are grouped into tiers. Uploads form tier 0, and merging the roots of one tier produces roots of the next.
// Any of these triggers starts a merge:
//
//   - A tier has 64 roots.
//   - A tier has 100,000 references, or four per partition if that is more.
//   - Ten minutes have passed in tier 0, or eight times as long in each higher tier. This starts only copies.
//
// The broker copies a batch of roots if all of these hold:
//
//   - Three quarters of the batch's record bytes are in runs below 32 KiB.
//   - The copy halves the number of runs.
//   - The batch has at most 512 MiB of live data.
//
// Otherwise it indexes the batch, so the records of busy partitions are written only once.
//
// If copying falls behind and a tier reaches twice its threshold, the broker indexes that tier instead. In case that
// broker cannot reach the store, the next two brokers index the tier at four and six times the threshold.
//
// A range is the part of a partition that one leader epoch wrote, so every move or restart adds one. Once a partition
// has more than eight ranges, the fully uploaded ones before the newest four are folded: metadata combines them into
// one. Records keep their leader epochs.
//
// # When space is freed
//
//   - An object with no live bytes is deleted.
//   - An object that is more than 40% dead is copied at once after a topic deletion, and otherwise after 90 s, since
//     it may expire wholly by then. A copied root waits until it stops shrinking: it loses less than 1/16 of its live
//     bytes in 90 s in tier 1, or eight times as long in each higher tier. It waits a day at most.
//   - An object that holds a deleted topic is copied at once, if all such roots together have at most 128 MiB of live
//     data.
//   - A copied root that is more than 1/64 dead is copied again after a day, within the same limit.
//   - A manifest whose dead data exceeds a quarter of its data, or four times its own size, is pruned, after the same
//     delays.
//   - After a large step of a compaction, a manifest is pruned at once, and an object is copied at once if the step has
//     made an eighth of it dead.
//
// So a record in a small run is written once by its upload and once by each tier that joins it, usually two. A copy
// that expires steadily within a day is not written again.
//
// Deletion waits for a 10 s grace period and for a metadata snapshot in the bucket that no longer needs the object.
// The hourly sweep removes the outputs of interrupted jobs.
//
// # Failures
//
// A failed job loses nothing. The broker logs "background merge failed; retrying", counts it in
// weir_merge_failures_total, and retries with a smaller batch. It reports a corrupt input and skips it for an hour.
//
// # Invariants
//
// An object only loses references, so outputs built from any earlier view of metadata hold everything that is live
// when the command is applied. Outputs are stored and read back before they are proposed (rule 119); those of a failed
// job are garbage. Inputs are deleted by the collector, never here.
//
// # Concurrency
//
// Every broker runs a Merger, and the active broker with the lowest id does the work. Safety does not depend on that:
// metadata refuses a manifest whose input another merger has taken.
package merge
