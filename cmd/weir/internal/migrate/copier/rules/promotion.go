package rules

import "fmt"

// Cutover is what decides whether a partition may be promoted.
type Cutover struct {
	EarlierEnd int64 // the source's, at the start of the quiet period
	Source     Bounds
	CopyEnd    int64
}

// Obstacle returns why the partition may not be promoted, or "".
func (c Cutover) Obstacle() string {
	switch {
	case c.Source.End != c.EarlierEnd:
		return fmt.Sprintf("its end on the source moved from %d to %d; stop the producers", c.EarlierEnd, c.Source.End)
	case c.Source.Stable < c.Source.End:
		return fmt.Sprintf("a transaction is open on the source at offset %d; let it end or time out", c.Source.Stable)
	case c.CopyEnd < c.Source.End:
		return fmt.Sprintf("the copy ends at %d and the source at %d; let weir import run catch up", c.CopyEnd, c.Source.End)
	case c.CopyEnd > c.Source.End:
		return fmt.Sprintf("the copy ends at %d, past the source's end %d; see weir import status", c.CopyEnd, c.Source.End)
	}
	return ""
}

// Commit is a group's committed offset in one partition. It has no leader epoch, because the epochs of one cluster mean
// nothing in the other.
type Commit struct {
	Offset   int64
	Metadata string
}

// CommitGate holds back a group's offset until the records below it are copied. The newest offset of a running group
// may always be ahead of the copy, so the gate remembers one offset and releases that when the copy has reached it.
type CommitGate struct{ held *Commit }

// Pass takes the source's present offset, and returns the one that may be copied, if any.
func (g *CommitGate) Pass(source Commit, copyEnd int64) (Commit, bool) {
	held := g.held
	switch {
	case source.Offset <= copyEnd:
		g.held = nil
		return source, true
	case held != nil && held.Offset <= copyEnd:
		g.held = &source
		return *held, true
	case held == nil || source.Offset < held.Offset:
		g.held = &source
	}
	return Commit{}, false
}
