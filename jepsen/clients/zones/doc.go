// Package zones runs real clients on a real cluster in three zones, with and without zone routing. Its tests need the
// build tags integration and kafka, and run in `make verify-zones`. They use 1,000 loopback ports from -base-port.
package zones
