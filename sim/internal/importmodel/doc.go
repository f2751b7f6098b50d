// Package importmodel generates the Kafka partitions that the simulator imports, and judges what weir shows of their
// copies. It does no I/O, and takes every expected record from the generated source.
//
// Concurrency: the simulator runs one task at a time, so nothing is locked.
package importmodel
