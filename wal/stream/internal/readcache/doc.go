// Package readcache is a byte-bounded, scan-resistant cache whose entries exist while they are still being loaded,
// so that concurrent readers share one load.
//
// An entry is pinned while somebody holds or loads it, and is never evicted then. An unpinned entry is in one of two
// LRU lists: probation, or protected once it has been consumed twice. Eviction takes from the larger list, so a scan
// leaves reused entries half of the unpinned space. Failed loads are not cached.
//
// Buffers is the memory of values that are reused, and that responses may still point to after their eviction.
//
// Concurrency: everything is safe for use by many tasks. Only Entry.Wait and Signal.Wait block.
package readcache
