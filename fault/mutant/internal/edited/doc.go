// Package edited builds or type-checks weir with some of its files replaced, without changing the source tree. The
// files are given as texts, by their paths from the repository root.
//
// Concurrency: concurrent calls of WriteOverlay need separate directories.
package edited
