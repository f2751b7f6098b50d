// Package walhint keeps a WAL's durable position in a small file that is overwritten before each acknowledgement and
// not synced (rule 56).
//
// A hint is written after the records that it covers are durable, so any hint that survives is true. It survives the
// death of the process in the page cache. After a machine crash it may be old or torn, which its boot ID and checksum
// reveal. docs/internals/format/wal.md describes the file.
package walhint
