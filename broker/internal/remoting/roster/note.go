package roster

import "strings"

// mark begins the metadata of every offset that a remoting client has committed.
const mark = "weir.remoting"

// note is the metadata of such an offset: "weir.remoting:OWNER", or "weir.remoting+RETRIES:OWNER" from feature level 8.
type note struct {
	retries   string // see Progress
	lockOwner string // "" if no client has locked the queue
}

// parseNote reports false for metadata that a Kafka client has committed.
func parseNote(metadata string) (_ note, marked bool) {
	head, owner, complete := strings.Cut(metadata, ":")
	if complete && head == mark {
		return note{lockOwner: owner}, true
	}
	retries, listed := strings.CutPrefix(head, mark+"+")
	if complete && listed {
		return note{retries: retries, lockOwner: owner}, true
	}
	return note{}, false
}

func (n note) String() string {
	if n.retries == "" {
		return mark + ":" + n.lockOwner
	}
	return mark + "+" + n.retries + ":" + n.lockOwner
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
