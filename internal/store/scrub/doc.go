// Package scrub finds missing and corrupt objects, records them in metadata, and notices when they are back.
//
//	a read or a merge fails ─┐
//	a background pass ───────┴→ suspect → check → RecordLoss ─→ check again every few seconds
//	                                                              ├─ intact: the record is removed
//	                                RequestAcceptance ──────────→ └─ still lost: the offsets become a gap
//
// A suspicion proves nothing: listings lag, responses get corrupted, and objects are deleted on purpose. Only a check
// leads to a record. It follows metadata and manifests to the object's live extents, reads those, and requires the
// store to return the cluster's marker afterwards (rule 59).
//
// Every broker checks its own suspects. One broker makes the passes and looks after the recorded losses. What metadata
// cannot take, as below feature level 6, stays in the memory of the broker that found it.
//
// # Background passes
//
// Reads, partition loads, compactions and merges report the objects that they cannot read. The scrub is a background
// search that finds such a loss earlier. The live broker with the lowest ID runs it, in two kinds of passes. Each
// kind starts at most every 30 s, and uses half of --scrub-rate (default 4 requests per second):
//
//   - The pass for missing or truncated objects needs a listing of the bucket, and one GET per manifest. Every 1,000
//     listed keys count as 12 requests, their price on S3. At the default rate, it takes 30 s for a few thousand
//     objects, and about 4 hours for a million.
//   - The pass for corrupt objects needs one GET per object or MiB. At the default rate, it takes 30 s for 60 MiB in
//     60 objects, and 6 days for each TiB.
//
// Passes start again after a restart or failover, in random order. If a merge replaces a manifest before a pass has
// read it, the pass goes on from the current manifests, up to three times. It skips the manifests that it has
// finished, and the pass for missing objects lists the bucket again each time.
package scrub
