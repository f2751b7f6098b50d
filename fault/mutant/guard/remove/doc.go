// Command remove lists the guards of the core, removes each in turn, and says which seed or test noticed. Run it from
// the repository root, or use `make guards`:
//
//	go run ./fault/mutant/guard/remove list                     # the guards, with their places and recorded results
//	go run ./fault/mutant/guard/remove run                      # remove each, and record the results
//	go run ./fault/mutant/guard/remove -only 'sync wal:' run    # only the syncs of package wal
//	go run ./fault/mutant/guard/remove update                   # follow added and deleted guards, and run nothing
//
// One overlay gives every guard a switch (package switches), so each binary is built once and the source tree never
// changes. Each seed and test first runs with all guards, which records its CPU time and the guards that act in it. A
// guard is then removed only in those where it acts, cheapest first.
//
// Every process that has ended is in a journal, so an interrupted run resumes. A result is reused for as long as its
// binary is unchanged. Concurrent runs need separate directories.
//
// docs/internals/verification.md describes the rules and the directives that find the guards.
package main
