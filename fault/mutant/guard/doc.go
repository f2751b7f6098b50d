// Package guard has the recorded results of removing the core's guards one at a time. A guard is a line whose only
// purpose is to prevent a failure: a check of ownership, a sync or a conditional write, or the release of something
// borrowed. Command remove finds the guards and writes results.txt, and the correctness report shows [Tally] of it.
// docs/internals/verification.md describes the procedure.
//
// Concurrency: the package has no state.
package guard
