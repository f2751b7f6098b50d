// Package peek lets the simulator see what a broker would answer, without sending a request. A request would change
// the order of events, and so the run that a seed stands for.
//
// Nothing here blocks, does I/O or changes the broker's state. Any task may use it, while it holds no mutex.
package peek
