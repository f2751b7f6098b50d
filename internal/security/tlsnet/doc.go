// Package tlsnet runs TLS over the connections of package host. It is an adapter for real machines and never runs
// in the simulator.
//
// [Load] reads a certificate, key and CA from PEM files, and reads them again when they change. [NewListener],
// [Client] and [Network] wrap a listener, a connection and a network.
//
// Concurrency: Credentials and listeners are safe for concurrent use. A connection has one reader and one writer.
package tlsnet
