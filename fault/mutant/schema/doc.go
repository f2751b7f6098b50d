// Package schema is the runtime of command sample. Only the overlay that the command writes imports it: each sampled
// mutation becomes a call that computes the original result, or the mutated one if that mutant is enabled.
//
// The environment variable WEIR_MUTATION holds the number of the enabled mutant. WEIR_MUTATION_TRACE names a file to
// which the process appends the number of each mutant that could have changed its execution, once.
//
// Concurrency: everything may be called from anywhere; the enabled mutant never changes in a process.
package schema
