// Package hedge duplicates slow object store requests, for callers whose clients wait for each one.
//
// A request is slow after three times the usual latency for its size: at least 200 ms and at most 2 s. It is then sent
// again on a new connection, and again at doubling intervals. The first answer counts. At most two
// attempts of a call are in flight, and a budget bounds the hedges that a slow or absent store receives.
//
// # The caller's obligations
//
//   - Treat ErrExists from PutIfAbsent as "possibly mine" and compare the bytes, as objectstore.PutOnce does.
//   - Retry transient errors, even over a store with retries: a hedge is sent once and may have replaced the original.
//   - Expect a losing PUT to land at any later time, even after the key was deleted, like any PUT that timed out.
//
// A body must support two readers at once. It is not read after the call returns.
package hedge
