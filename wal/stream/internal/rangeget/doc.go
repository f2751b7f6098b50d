// Package rangeget runs range GETs against an object store with bounded concurrency and buffer memory, and hedges
// the slow ones. It knows nothing of what the bytes mean.
//
// Concurrency: a Getter is safe for use by many tasks.
package rangeget
