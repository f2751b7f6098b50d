// Package assignor computes the target assignments of consumer groups (KIP-848). Its functions are deterministic, and
// return their input assignment if nothing has changed.
package assignor
