// Package thanosstore adapts the GCS, Azure and Alibaba OSS providers of github.com/thanos-io/objstore to
// objectstore.Store. It does not run in the simulator, and only cmd/weir imports it: the cloud SDKs are large.
//
// Thanos lists whole directories, without sizes or a start key, so each provider lists through the SDK that Thanos
// wraps. A provider overrides other Thanos methods only where its comments say why.
//
// # States
//
// Each call is one attempt. SDK retries are off, because retrying a conditional write whose response was lost reports
// the caller's own object as a conflict. Wrap the store in objectstore.WithRetry.
//
// # Invariants
//
//	T1 WholeUpload    a body that fails or ends early creates no object
//	T2 LinearListing  paging through a listing transfers each key a bounded number of times
//
// Concurrency: a Store is safe for use by many tasks.
package thanosstore
