// Package usage counts, stores and prices what tenants use. It does no I/O. docs/internals/format/usage.md describes
// its records.
//
// Each broker epoch adds to a [Ledger], and appends the ledger's records to the compacted topic [Topic]. A [Tally] sums
// the records of all brokers, and a [Tariff] prices the sums.
//
// A record holds totals, not increments, under a key that no other broker epoch uses. A record that is written twice
// therefore counts once, and one that is never written only lowers the sum (rule 86).
//
// Concurrency: the caller serializes the use of a Ledger or a Tally.
package usage
