// Package stats holds the counters that the parts of a broker update. The command exports them as metrics and
// heartbeats report some as load. The package knows no metrics library. Every counter is atomic, so any task may
// read or update it.
package stats
