package roster

import "strings"

// mark begins the metadata of every offset that a remoting client has committed.
const mark = "weir.remoting"

// note is that metadata: "weir.remoting:OWNER", or "weir.remoting+RETRIES:OWNER" from feature level 8.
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

// changeRetries reports false if the change would drop retries that its sender has not seen, or if the sender has
// missed their end. A change that has been applied already is accepted again.
func (n *note) changeRetries(change RetryChange) bool {
	if n.retries != change.From && n.retries != change.To {
		return false
	}
	n.retries = change.To
	return true
}
