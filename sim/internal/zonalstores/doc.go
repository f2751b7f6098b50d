// Package zonalstores simulates the zonal stores of object WALs (rules 107 to 111 of docs/internals/protocol.md): their
// faults, the operator's changes of their list, and the checks of what nodes do to them.
//
// Each store is a key prefix of the world's object store, so its requests meet the world's faults too, and a copy of
// the world's objects includes it. Only the store of one zone, the victim, ever loses a copy or leaves for good. That
// keeps a run within the guarantee. Any store may be slow or away for a while.
//
// The checks see only requests and stored bytes, and ask no node.
//
// Concurrency: a Stores belongs to one world, whose tasks run one at a time.
package zonalstores
