package wal

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Limits of a CommitPolicy. A partition move and a shutdown wait for commits, so none is delayed for long.
const (
	MaxCommitDelay = 100 * time.Millisecond
	MinCommitRate  = int(time.Second / MaxCommitDelay)
	MaxCommitRate  = 1_000_000
)

// CommitPolicy decides when the filling frame is written and synced. The zero value commits as soon as the previous
// commit has ended.
//
// A policy changes latency and the number of syncs, never durability: an entry is acknowledged after its sync. No
// policy delays a full frame, a frame with an entry of KindState or from AppendReserved, a superblock write or Close,
// or any frame while an append waits for space.
type CommitPolicy struct {
	// Adaptive waits, for less than one sync time, for the producers that the previous commit acknowledged, as long as
	// they have been returning that quickly. It excludes Delay and Bytes. An object WAL waits for its request budget
	// instead.
	Adaptive bool
	// Delay commits a frame when its oldest entry has waited this long.
	Delay time.Duration
	// Bytes ends Delay early, once the frame holds this many bytes of entries. It requires Delay.
	Bytes int
	// Rate is the maximum number of commits per second; 0 = unlimited. It takes precedence over the other fields.
	Rate int
}

// Validate returns an error if p is out of range or contradicts itself. It names the rules as String does.
func (p CommitPolicy) Validate() error {
	switch {
	case p.Delay < 0 || p.Delay > MaxCommitDelay:
		return fmt.Errorf("delay must be positive and at most %s", MaxCommitDelay)
	case p.Bytes < 0 || p.Bytes > MaxFrame:
		return fmt.Errorf("size must be positive and at most %dMiB", MaxFrame>>20)
	case p.Rate != 0 && (p.Rate < MinCommitRate || p.Rate > MaxCommitRate):
		return fmt.Errorf("rate must be between %d and %d commits per second", MinCommitRate, MaxCommitRate)
	case p.Adaptive && (p.Delay > 0 || p.Bytes > 0):
		return errors.New("adaptive chooses its own delay and size; combine it only with rate")
	case p.Bytes > 0 && p.Delay == 0:
		return errors.New("size needs a time bound; add one, such as delay=5ms")
	}
	return nil
}

// String returns p in the syntax of the server's --wal-commit flag, such as "delay=2ms,size=256KiB".
func (p CommitPolicy) String() string {
	var rules []string
	if p.Adaptive {
		rules = append(rules, "adaptive")
	}
	if p.Delay != 0 {
		rules = append(rules, "delay="+p.Delay.String())
	}
	if p.Bytes%1024 != 0 {
		rules = append(rules, fmt.Sprintf("size=%d", p.Bytes))
	} else if p.Bytes != 0 {
		rules = append(rules, fmt.Sprintf("size=%dKiB", p.Bytes/1024))
	}
	if p.Rate != 0 {
		rules = append(rules, fmt.Sprintf("rate=%d", p.Rate))
	}
	if len(rules) == 0 {
		return "immediate"
	}
	return strings.Join(rules, ",")
}
