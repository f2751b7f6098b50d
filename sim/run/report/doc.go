// Package report renders the correctness report: one self-contained HTML page that opens with the promises of package
// spec, then says what has broken them, and then what the run checked. It links each claim to its checkers, the faults
// it survived and the mutants that were caught.
// WriteMarkdown renders a shorter form of the same evidence.
//
// It runs nothing. Load reads the result files that package run names, and the limits from docs/guarantees.md and
// docs/internals/verification.md. claims.go says which results bear on which claim, assess.go counts them, and
// verdict.go decides. recorded.json holds the results of earlier runs.
//
// # Invariants
//
//  1. Every figure and status is derived from the results, or labelled as recorded; the templates' own text has no
//     digit.
//  2. Any finding fails the report. A claim without a checked operation, a fault or a mutant makes it incomplete.
//     A claim with too few seeds does not pass, and makes it incomplete if it is in the first group.
//     A quick report needs no mutants, and is incomplete only for a claim of the first group.
//  3. A part without results has no section; one line names all such parts.
//  4. Equal evidence gives equal bytes.
//
// Concurrency: none; functions read their arguments only.
package report
