// Package migrate holds weir import: its flags, its connections to both clusters and its output. Package importer does
// the work.
package migrate
