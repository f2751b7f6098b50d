// Package trial runs one seed of a user's test in a process of its own, and collects what happened there.
//
// The process is the test binary again, with only that test selected. It has one processor and a fresh heap, so a seed
// runs the same after a hundred others as it does alone. It reports through a pipe as it goes, so its timeline survives
// a panic. If it stops reporting, the parent asks it for its goroutines and names the one that is in the way.
//
// The package knows nothing of the simulator.
//
// Concurrency: any number of Launch calls may run at once, and a Reporter may be used by any goroutine.
package trial
