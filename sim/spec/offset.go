package spec

import "slices"

// Commit is one request to commit an offset.
type Commit struct {
	sent, acknowledged Time
	refused            bool
}

// Refuse notes that the request has failed definitely. No read may show it.
func (c *Commit) Refuse() { c.refused = true }

// Offset is the committed offset of one group for one partition. The zero value has had no commit.
type Offset struct {
	commits map[int64][]*Commit // by the offset that they commit
	// latest has the highest Commit.sent among the acknowledged commits, counted from the first commit.
	latest frontier
	origin Time
}

// Send notes a request to commit. Until it is acknowledged or refused, it may take effect at any later time, or never.
// Send the earliest request first.
func (o *Offset) Send(at Time, offset int64) *Commit {
	if o.commits == nil {
		o.commits = map[int64][]*Commit{}
		o.origin = at
	}
	c := &Commit{sent: at, acknowledged: Never}
	o.commits[offset] = append(o.commits[offset], c)
	return c
}

// Acknowledge notes that a client has learned of a commit's success. Call it in the order of time.
func (o *Offset) Acknowledge(c *Commit, at Time, by Witness) {
	c.acknowledged = at
	o.latest.raise(told{at, c.sent - o.origin, by})
}

// Lose notes that an operator has accepted the loss of the coordinator's log. Any commit may be the latest then.
func (o *Offset) Lose() { o.latest = nil }

// Read judges the offset in an answer, which is None for a group without one. Some commit of that offset was sent
// before the answer, and was not replaced before the request. A commit is replaced once a commit that was sent after
// its acknowledgement has been acknowledged too.
func (o *Offset) Read(asked, answered Time, offset int64) *Violation {
	latest := o.latest.before(asked)
	if latest.number == None && offset == None {
		return nil
	}
	isCurrent := func(c *Commit) bool {
		replaced := latest.number != None && c.acknowledged < o.origin+latest.number
		return !c.refused && c.sent <= answered && !replaced
	}
	if slices.ContainsFunc(o.commits[offset], isCurrent) {
		return nil
	}
	v := violation(FreshOffset, "offset %d was not committed, or had been replaced before the request", offset)
	v.Witness = latest.by
	return v
}
