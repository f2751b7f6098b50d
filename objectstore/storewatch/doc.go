// Package storewatch detects an outage of the object store, and its end, sooner than the timeouts of calls do.
//
// A store that drops packets leaves each call waiting for its whole timeout, a minute or more for an upload, even if
// the store is back a moment later. So while calls get no response, a [Store] sends a small request every second. When
// a response ends an outage, the calls that still hang are aborted, and their callers retry at once.
package storewatch
