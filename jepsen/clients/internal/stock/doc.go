// Package stock has load drivers for client libraries as they come: each is given the server's address and whatever
// else it refuses to run without, and no other setting. A comment names each such demand.
//
// Go clients run in this process. The others are the programs in the directory programs, which Tools starts.
//
// Concurrency: a driver serves one run. Tools takes one call at a time.
package stock
