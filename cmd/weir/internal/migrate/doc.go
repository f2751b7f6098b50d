// Package migrate holds weir import: its flags, its connections to both clusters and its output, with one file for each
// subcommand. It decides nothing about the copy, which is the work of package copier.
//
// Concurrency: each call of Command returns a command with flags of its own, which runs once. Its notices may come from
// several goroutines.
package migrate
