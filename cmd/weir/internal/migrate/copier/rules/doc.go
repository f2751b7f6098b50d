// Package rules makes the decisions of weir import: which fetched records are committed, whether a copy may go on,
// whether topics may be promoted, whether two logs agree, and where records and groups belong on the way back to Kafka.
//
// It does no I/O and reads no clock. Package copier gathers the facts and acts on the answers.
package rules
