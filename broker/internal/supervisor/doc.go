// Package supervisor runs a broker's tasks and tracks its phase, so that any part can start a task or fail the broker
// without knowing the other parts.
//
//	starting ─▶ serving ─▶ draining ─▶ stopped
//	    └──────────┴──▶ failed: nothing is acknowledged any more
//
// After Start, any task may call any method.
package supervisor
