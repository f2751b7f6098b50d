// Command racetests selects the tests in which the race detector can find something, and prints them as arguments of
// go test. It takes the directories of packages.
//
// The simulator runs one task at a time, so its tests only become ten times slower under the detector. Most packages
// have tests of both kinds. A test is selected if it, or a declaration of the test files that it names, starts a
// goroutine or uses the real host, sockets or a client library. In a package whose own code does that, every test
// outside the simulator is selected.
//
// The selection goes by names and not by types, so it can miss a test. make verify-race runs whole packages.
package main
