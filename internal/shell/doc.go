// Package shell quotes the arguments of commands that weir prints for a user to paste into a POSIX shell.
//
// It runs nothing, and does not hide control characters from a terminal, so callers must refuse or escape those. It has
// no state, and is safe for concurrent use.
package shell
