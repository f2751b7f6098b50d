package roster

import "strings"

// mark begins the metadata of every offset that a remoting client has committed.
const mark = "weir.remoting"

// note is the metadata of such an offset: "weir.remoting:OWNER" or "weir.remoting+RETRIES:OWNER". A "!" before the
// colon marks a reset.
type note struct {
	retries   string // see Progress
	reset     bool   // see Progress
	lockOwner string // "" if no client has locked the queue
}

// parseNote reports false for metadata that a Kafka client has committed.
func parseNote(metadata string) (_ note, marked bool) {
	head, owner, complete := strings.Cut(metadata, ":")
	head, reset := strings.CutSuffix(head, "!")
	if complete && head == mark {
		return note{reset: reset, lockOwner: owner}, true
	}
	retries, listed := strings.CutPrefix(head, mark+"+")
	if complete && listed {
		return note{retries: retries, reset: reset, lockOwner: owner}, true
	}
	return note{}, false
}

func (n note) String() string {
	head := mark
	if n.retries != "" {
		head += "+" + n.retries
	}
	if n.reset {
		head += "!"
	}
	return head + ":" + n.lockOwner
}

// apply changes the note as an operation asks, and reports false if the operation conflicts with it. atOffset says that
// the request names the stored offset.
func (n *note) apply(op operation, change RetryChange, atOffset bool) bool {
	switch op {
	case opCommit, opAdvance:
		return !n.reset && n.changeRetries(change)
	case opChangeRetries:
		return n.changeRetries(change)
	case opReset:
		n.reset = true
		n.retries = ""
	case opResume:
		n.reset = n.reset && !atOffset
		return !n.reset
	}
	return true
}

// changeRetries replaces the list of failed retries if it is the one that the sender expects, and reports whether it
// was. Otherwise the change could drop retries that the sender has not seen, or bring back some that have ended. A
// change that has been applied already succeeds again.
func (n *note) changeRetries(change RetryChange) bool {
	if n.retries != change.From && n.retries != change.To {
		return false
	}
	n.retries = change.To
	return true
}
