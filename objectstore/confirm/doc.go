// Package confirm reads an object back after its PUT, before the writer frees the source of its bytes (rule 119).
//
// A successful PUT is only the store's word. Some S3 servers ignore the checksum of a request, and keep the framing of
// its body or other bytes. So the writer takes a digest of what it sends, and compares it with what one GET returns.
//
// Reading an upload back keeps its records in the WAL for twice as long, which would halve a broker's throughput. So if
// the store is known to verify checksums, a large upload is confirmed by its checksum and its stored size instead. A
// response that only repeats the request's checksum is not enough for that.
//
// # Invariants
//
// A nil result means that the store has returned exactly the bytes that were sent, or has reported them through
// Verified or Synced. A response that is corrupted in transit is not ErrAltered.
//
// # Concurrency
//
// The functions may be called from any task.
package confirm
