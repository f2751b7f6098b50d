// Package window names the short windows of each protocol: between a decision and its effects, or between a read and
// a deletion that depends on it. Faults drawn by time or by I/O call seldom land in them, so the simulator aims at
// these marks. On a real host a mark costs one type assertion.
//
// Concurrency: everything may be called from anywhere.
package window
