// Package exactgo runs go test on a deterministic Go runtime.
//
// It copies a few files of the packages runtime, sync and sync/atomic from the toolchain in use to a temporary
// directory, edits the copies, and passes them to go test as an overlay. The installed Go is not changed. The edits act
// only in the processes that run a seed. Go's build cache goes by the contents of the files, so only the first use
// compiles the standard library and every dependency again.
//
// Concurrency: any number of calls may run at once.
package exactgo
