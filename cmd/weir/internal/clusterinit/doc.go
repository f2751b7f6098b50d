// Package clusterinit writes the files of a secured cluster for weir init: a private CA, a directory for each node,
// one that autoscaled brokers share, and one for clients.
//
// The CA's directory also keeps the shared secrets and a record of each node, so that Add and Renew work after the
// other directories have been moved to their hosts.
//
// # Invariants
//
//	I1 NoOverwrite   every file and directory is created exclusively
//	I2 AllOrNothing  an operation that fails removes what it created
//	I3 OwnKey        a node's directory holds no private key but its own
//
// Concurrency: of two operations that write the same names, one fails.
package clusterinit
