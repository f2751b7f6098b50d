// Package zone finds the availability zone of a client, and holds the settings of zone routing. A broker's zone is its
// rack.
//
// It does no I/O and assigns no routes. Its settings do not change once parsed, so any task may read them.
package zone
