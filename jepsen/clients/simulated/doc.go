// Package simulated runs stock client libraries against a simulated cluster under seeded faults, and judges what they
// saw with the checkers of package check. The simulator's own clients were written beside the broker, so they share its
// reading of the protocols. These do not. Its tests also show how each library takes the simulated dialer.
//
// Run it with make verify-stock-clients.
package simulated
