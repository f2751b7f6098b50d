// Package fenceprobe tests whether an object store's conditional writes are atomic.
//
// weir fences an object WAL, and a diskless server's journal, with a put-if-absent of the key that the old writer
// would use next. That is safe only if at most one of several overlapping writes succeeds. Some stores check the
// condition when a request arrives and write the object later. They pass objectstore.Probe, which writes in sequence,
// and then let a fenced broker acknowledge records that its successor never sees.
//
// A failed test proves that the store is unsafe, however slow or unreliable the network is. A passed test is evidence
// but no proof, because a race inside the store can be too short to hit.
package fenceprobe
