// Package zonal puts fast single-zone object stores, such as S3 Express One Zone, in front of the bucket of an object
// WAL. A WAL object is durable once it is in two of them, or in the bucket. A commit then takes one zonal PUT instead
// of one PUT to the bucket, and still survives the loss of a zone. Rules 107 to 111 of docs/internals/protocol.md are
// the contract.
//
// # Only the bucket says where a WAL ends
//
// It would be simpler to treat the zonal stores as a quorum, but two of three is not enough to recover. A recoverer may
// find one copy of an object, one tombstone and one store that does not respond. It cannot tell whether the object was
// acknowledged, and whatever it decides, the next recoverer may see the other two stores and decide otherwise. So a
// recoverer only gathers evidence from the zonal stores. It then proposes the object or a tombstone to the bucket, with
// put-if-absent, and obeys whichever is there.
//
// An acknowledged object cannot lose that race. A recoverer proposes a tombstone only when all stores but one hold
// tombstones, and the object's two copies leave too few stores for that.
//
// # Pieces
//
// Three state machines make the decisions that could lose records. They do no I/O.
//
//	placement   where the writer sends one object, and when that object is durable
//	ballot      what a recoverer may conclude about one missing key
//	ListChange  when the holder of a WAL may replace its list of stores, and use the new one
//
// Writer and Recovery make the requests. Package objectwal calls both, and supplies the Format of the objects.
// The caller of objectwal supplies the stores, and keeps their list in the metadata.
package zonal
