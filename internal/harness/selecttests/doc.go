// Command selecttests selects the tests for which a costly run can find something, and prints them as arguments of
// go test:
//
//	selecttests threaded|sampled DIRECTORY...
//
// With threaded, it selects the tests for the race detector. The simulator runs one task at a time, so its tests only
// become ten times slower under the detector. Most packages have tests of both kinds. A test is selected if it, or a
// declaration of the test files that it names, starts a goroutine or uses the real host, sockets or a client library.
// In a package whose own code does that, every test outside the simulator is selected. The selection goes by names and
// not by types, so it can miss a test. make verify-race runs the others.
//
// With sampled, it selects the tests that do less under -short, so that make verify-test repeats no other. Those are
// the tests that can reach package testtier, testing.Short or a property of the rapid library.
package main
