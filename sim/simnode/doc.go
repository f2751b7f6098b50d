// Package simnode launches weir nodes on simulated machines, as the server's command does on real ones. Seeds, small
// worlds, weirtest, the reference day and the rigs of tests all start their nodes with it.
//
// It does not judge an exit or start a node again, because its callers differ in which exits they allow.
//
// Everything is called by the world's tasks, or by the goroutine that runs the world.
package simnode
