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
package scrub
