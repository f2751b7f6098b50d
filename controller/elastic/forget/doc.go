// Package forget is the controller leader's job that removes dead brokers and their object WALs from the metadata, so
// that a cluster of short-lived brokers does not grow (rule 62).
//
// Metadata judges each command; this package only decides when to propose it. Delays count from when the current
// leader first saw that a record could go.
package forget
