// Package zone finds the availability zone of a client, and holds the settings of zone routing. A broker's zone is its
// rack.
package zone
