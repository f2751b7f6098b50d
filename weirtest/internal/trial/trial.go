package trial

import (
	"time"

	"github.com/weirmq/weir/sim/timeline"
)

// Spec selects a run.
type Spec struct {
	Test string // the name of the test
	Call int    // which of the test's simulations, from 1
	Seed uint64
	// Faults has the numbers of the seed's faults that may happen. nil means all, and an empty list none.
	Faults []int
}

// Entry is a line of the timeline.
type Entry struct {
	At     time.Duration // virtual time since the test's code began
	Source string
	Text   string
	Fault  int `json:",omitempty"` // the number of the fault that it reports
	// Request is the request of Run that has set that fault off, from 1.
	Request int  `json:",omitempty"`
	IsLog   bool `json:",omitempty"` // it is a log line, which a short timeline may leave out
	// IsBrokerLog marks a line that an Outcome keeps only if the variable WEIRTEST_BROKER_LOG is set.
	IsBrokerLog bool `json:",omitempty"`
}

// Failure is the first thing that went wrong in a run.
type Failure struct {
	// Signature is equal for two failures of one kind, such as those of one assertion.
	Signature string
	Text      string
	// Unsupported says that the application does something that cannot be simulated, whatever the faults.
	Unsupported bool `json:",omitempty"`
	// NeedsExactMode says that the run has stalled on something that exact mode can simulate.
	NeedsExactMode bool `json:",omitempty"`
}

// Summary is what only a run that has come to its end can tell.
type Summary struct {
	Hash     uint64 // of every event of the world, including each byte that the application has sent
	Virtual  time.Duration
	Requests int // during Run
	// SetupRequests came before those, and ExposedRequests are the first of them, before the faults ended.
	SetupRequests, ExposedRequests int
	// InstanceFaults counts the faults that have hit the application's own instances.
	InstanceFaults int
	// HasOutlastedFaults says that the faults were ended by the timeout, and not by the test.
	HasOutlastedFaults bool
	// Page has the chart of a run that has failed.
	Page *timeline.Page `json:",omitempty"`
}

// Outcome is everything that a run has reported.
type Outcome struct {
	Spec
	Summary
	Timeline []Entry
	Omitted  int      // lines that were dropped from the start of the timeline
	Failure  *Failure // nil if the run passed
	Output   string   // the end of the process's standard output and error
}

// Fired returns the numbers of the faults that have happened, in that order.
func (o *Outcome) Fired() []int {
	fired := []int{}
	for _, e := range o.Timeline {
		if e.Fault > 0 {
			fired = append(fired, e.Fault)
		}
	}
	return fired
}

// message is one line on the pipe. Without any field it only shows that virtual time advances.
type message struct {
	Entry   *Entry   `json:",omitempty"`
	Failure *Failure `json:",omitempty"`
	Summary *Summary `json:",omitempty"`
}
