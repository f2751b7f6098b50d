// Package storehttp is the HTTP transport and request body that the S3 and Thanos adapters share. It uses the network
// and real time directly and does not run in the simulator.
//
// # States
//
// A connection without progress in either direction for the response timeout is closed. A Body is readable until Stop.
//
// # Invariants
//
//	H1 BodyAtRest  after Stop returns, no goroutine reads the caller's body
//
// Concurrency: transports and bodies are safe for concurrent use.
package storehttp
