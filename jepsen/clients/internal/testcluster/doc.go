// Package testcluster starts and ends the clusters of weir processes that the client tests and benchmarks use.
package testcluster
