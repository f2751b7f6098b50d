package run

import (
	"fmt"
	"io"
	"strings"
)

// WriteVerdict prints the totals, the failed seeds with their replay commands, any other reason for failure, the
// combined hash and, last, the verdict. details replaces the totals with all counts, the coverage probes and the
// canary. sites, like Table, adds its list to either form.
func (s *Summary) WriteVerdict(w io.Writer, details, sites bool) error {
	var b strings.Builder
	if details {
		s.writeDetails(&b, sites)
	} else {
		s.writeTotals(&b, sites)
	}
	s.writeFailures(&b)
	s.writeProblems(&b, details)
	fmt.Fprintf(&b, "hash=%s\n%s\n", s.Hash(), s.verdict())
	_, err := io.WriteString(w, b.String())
	return err
}

func (s *Summary) verdict() string {
	switch {
	case s.OK():
		return "PASS: " + s.seedCounts()
	case len(s.Failed) > 0:
		return "FAIL: " + s.seedCounts()
	}
	return fmt.Sprintf("FAIL: seeds %s: %s", s.Range, s.problem())
}

// problem returns what fails the sweep besides failed seeds, or "".
func (s *Summary) problem() string {
	switch {
	case s.Done() < s.Range.Len() && !s.covering, s.interrupted:
		return fmt.Sprintf("interrupted after %d seeds", s.Done())
	case s.Canary != nil && !s.Canary.Failed:
		return "the canary did not fail as it must"
	case s.RequireCoverage && len(s.idle())+len(s.rareFaults()) > 0:
		return "required coverage was not reached"
	}
	return ""
}

// rareFaults is Unmet for a sweep that is long enough to be asked for every fault.
func (s *Summary) rareFaults() []string {
	if s.Done() < SweepDemands.From {
		return nil
	}
	return s.Unmet()
}

func (s *Summary) writeTotals(b *strings.Builder, sites bool) {
	if sites {
		s.writeSites(b)
	}
	if s.Table {
		s.writeTable(b)
	}
	var faults uint64
	for _, f := range s.Fired {
		if !f.isCrash() {
			faults += f.Count
		}
	}
	fmt.Fprintf(b, "checked %d operations under %d faults and %d crashes (--details prints coverage)\n",
		s.Ops, faults, s.Crashes)
	s.writeAimed(b)
	s.writePending(b)
	s.writeInternalCalls(b, false)
	s.writeTimers(b)
	writeTime(b, s.Load, s.Virtual, s.Elapsed, s.Events, s.Ops)
}

func (s *Summary) seedCounts() string {
	text := fmt.Sprintf("seeds %s: %d passed, %d failed", s.Range, s.Passed, len(s.Failed))
	if s.covering {
		text = "chosen from " + text
	}
	if s.Double {
		text += ", each in two processes"
	} else if s.doubleEvery > 1 {
		text += fmt.Sprintf(", one in %d in two processes", s.doubleEvery)
	}
	return text
}

// missedShown is how many of the situations that a sweep missed it names without --details.
const missedShown = 3

// writeProblems prints what fails the sweep besides failed seeds, and the coverage that it missed.
func (s *Summary) writeProblems(b *strings.Builder, details bool) {
	if missing := s.Range.Len() - s.Done(); missing > 0 && !s.covering {
		fmt.Fprintf(b, "interrupted: %d seeds have no result\n", missing)
	}
	if c := s.Canary; c != nil && !c.Failed {
		fmt.Fprintln(b, c.outcome())
	}
	if s.RequireCoverage {
		for _, text := range s.rareFaults() {
			fmt.Fprintf(b, "coverage requirement not met: %s\n", text)
		}
		if idle := s.idle(); len(idle) > 0 {
			fmt.Fprintf(b, "NONE of %d seeds had any: %s\n", s.Done(), strings.Join(idle, ", "))
		}
		return
	}
	missed := append(s.missed(), s.rareFaults()...)
	if more := len(missed) - missedShown; more > 0 && !details {
		missed = append(missed[:missedShown], fmt.Sprintf("%d more (--details lists them)", more))
	}
	if len(missed) > 0 {
		fmt.Fprintf(b, "note: too few seeds to reach everything; missed: %s\n", strings.Join(missed, "; "))
	}
}

func (c *Canary) outcome() string {
	switch {
	case c.Failed && c.Falsifications > 1:
		return fmt.Sprintf("canary: %d falsified histories failed as expected", c.Falsifications)
	case c.Oracle == oracleCanary:
		return "canary: the checkers are not working: " + c.Cause
	case c.Failed:
		return fmt.Sprintf("canary: seed %d failed as expected (%s)", c.Seed, c.Oracle)
	case c.Cause != "":
		return fmt.Sprintf("canary: seed %d failed before its falsified history was checked: %s", c.Seed, c.Cause)
	}
	return fmt.Sprintf("canary: seed %d PASSED with a falsified history: the checkers are not working", c.Seed)
}
