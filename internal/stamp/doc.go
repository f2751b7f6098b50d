// Package stamp keeps a wall clock that was ahead from delaying a clean-up after it has been corrected.
//
// A clean-up waits for some time after a stamp, which is a reading of some node's wall clock. If that clock was ahead,
// the wait lasts longer by as much. But whatever a stamp says, its event came before this process first saw it. So the
// owner notes that moment in a [Seen], and [Now.Correct] lowers the stamp to it.
//
// No stored stamp changes, and nothing is lowered to the wall clock of the moment, which may itself be behind. The time
// since the first sight counts only as far as the wall clock and the monotonic clock both confirm it. So a correction
// makes no clean-up early unless both clocks run fast. The price is that the count restarts with its owner.
//
// The package does no I/O, reads no clock and has no lock. All times are milliseconds.
package stamp
