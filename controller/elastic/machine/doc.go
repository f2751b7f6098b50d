// Package machine says how much traffic a broker can carry on a type of machine, whose network or whose cores may be
// the limit. The server and the cost model both use it, so that a cluster scales as its estimate assumes.
//
// Concurrency: all functions are pure.
package machine
