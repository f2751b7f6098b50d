// Package tlstest generates certificate authorities and certificates for tests. It is not for production: its keys
// are unencrypted files in the test's temporary directories, and any failure ends the test.
//
// Concurrency: only the test's own goroutine may call it.
package tlstest
