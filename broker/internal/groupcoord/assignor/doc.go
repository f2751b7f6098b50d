// Package assignor computes the target assignments of consumer and share groups. Its functions are deterministic, and
// return their previous result if nothing has changed. It does not move partitions between members; package group does.
//
// The functions keep no state and are safe for concurrent use.
package assignor
