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
// has no room for stays in the memory of the broker that found it.
//
// # Background passes
//
// Reads, partition loads, compactions and merges report the objects that they cannot read. The scrub is a background
// search that finds such a loss earlier. The live broker with the lowest ID runs it, in two kinds of passes. Each kind
// may use half of --scrub-rate (default 16 requests per second):
//
//   - The pass for missing or truncated objects starts every 20 minutes. It needs a listing of the data objects, and
//     one GET per manifest. Each page of up to 1,000 keys counts as 12 requests, its price on S3, even if it is empty.
//     At the default rate, it finds a missing object within an hour among up to about 700,000.
//   - The pass for corrupt objects starts every hour, and reads the objects whose turns have come, so that each is read
//     once in --scrub-period (default 7 days). It needs one GET per manifest, and one per object or 8 MiB. At the
//     default rate, that covers about 25 TiB on a store that delivers 80 MB/s to one request. It compares the checksum
//     and, because that cannot tell two objects of the same shape apart, the footer, the index and the block headers.
//
// A period below 8 hours has 8 passes for corrupt objects, and one below 160 minutes as many listings, at least 30 s
// apart. If either kind cannot keep its schedule, health reports the task scrub_schedule, and the log names the remedy.
//
// An object's turn follows from its ID and the wall clock. After a restart or a failover, the scrub therefore resumes
// with the turns of the last two passes. An object whose turn came earlier, while no broker ran, waits for the next.
//
// If a merge replaces a manifest before a pass has read it, the pass goes on from the current manifests, up to three
// times. It skips the manifests that it has finished, and the pass for missing objects lists the bucket again each
// time. A pass that fails is followed by the next after 30 s, and then less and less soon. That one also reads the
// objects whose reads have failed.
package scrub
