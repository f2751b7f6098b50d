// Package switches turns one guard off. Only the overlay of command remove imports it, and passes each guard through
// one of its functions.
//
// A guard acts when it refuses something, or when it is a sync or a release and is called. Until the removed guard
// first acts, a process does exactly what it would do with that guard. So a seed or a test in which a guard never acts
// cannot notice its removal.
//
// Concurrency: everything may be called from anywhere; the removed guard never changes in a process.
package switches
