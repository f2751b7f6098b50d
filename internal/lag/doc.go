// Package lag defines a group's lag in a partition, for the metrics, the commands and the console.
//
// A consumer group has a lag in every partition of each topic in which it has a committed offset or an assignment.
package lag
