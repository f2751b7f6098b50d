// Command sample estimates how many mechanical mutations the tests detect. Run it from the repository root:
//
//	go run ./fault/mutant/sample build     # draw the sample and compile the tests with it
//	go run ./fault/mutant/sample run       # test every mutant, or those whose numbers follow
//	go run ./fault/mutant/sample report    # list the mutants and the kill rate of each area
//
// All mutants are compiled into one overlay, and package schema enables one per process, so each test binary is built
// once and the source tree never changes. An unmutated run of each test records its CPU time and the mutants that it
// reaches. A mutant then runs only the tests that reach it, cheapest first.
//
// Progress is saved after every test, so an interrupted run resumes. After adding tests, build and run again: only
// the new tests run, and only on the survivors. Concurrent runs need separate directories.
package main
