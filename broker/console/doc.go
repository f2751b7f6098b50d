// Package console builds the web console's view of a cluster, and holds its static files. It does no I/O: a node
// collects a Sample from its metadata and its peers' Reports, and a Tracker turns successive samples into Snapshots.
// A [Call] carries a request of a logged-in user to a broker.
package console
