package report

import "github.com/weirmq/weir/fault/mutant/guard"

const guardsNote = "A guard is a check of ownership, a sync or conditional write, " +
	"or the release of something borrowed. " +
	"`make guards` removes each guard of the core in turn, and records whether a seed or a test then fails. " +
	"Tests were written for some of them, so the table is no estimate for unknown bugs."

// guardTable counts the recorded results of removing the guards.
func guardTable() (guard.Table, error) {
	results, err := guard.Recorded()
	return guard.Tally(results), err
}
