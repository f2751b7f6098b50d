// Package assignor computes the target assignments of consumer and share groups. Its functions are deterministic, and
// return their previous result if nothing has changed. It does not move partitions between members; package group does.
//
// The functions keep no state and are safe for concurrent use.
//
// # Share groups
//
// Among topics with the same subscribers, every partition gets a member and every member gets a partition. Members
// share a partition only when they outnumber the partitions. Counts differ by at most one, and a change moves as few
// partitions as it can.
package assignor
