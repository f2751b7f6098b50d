package run

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// oracleCanary reports a checker that accepted a falsified history, or never had one to judge.
	oracleCanary = "canary"
	// canarySeedsMax leaves a feature that one seed in thirty exercises a chance of less than one in 10,000 to be
	// missed. The rarest is a tenant's bill that must be exact. The search ends once it has found every feature.
	canarySeedsMax = 300
	// workFalsified and the name of a falsification count in Result.Work how often the checkers have rejected that.
	workFalsified = "histories rejected because "
)

// WithCanary returns what runs a seed and then lies: one acknowledged produce of its history is given another offset,
// before the checkers judge it once more. Every seed must fail then. A pipeline in which it passes is dead: its
// silence says nothing.
func WithCanary(run Func) Func {
	return func(o workload.Options) *workload.Result {
		r := run(o)
		if r.Err != nil || r.History == nil || !check.Falsifications()[0].Apply(r.History) {
			return r
		}
		r.Verdict = check.Judge(r.History, check.Counts{})
		if !r.Verdict.OK() {
			kind := check.Undecided
			if len(r.Verdict.Violations) > 0 {
				kind = r.Verdict.Violations[0].Kind
			}
			r.Oracle = "history:" + string(kind)
			r.Err = fmt.Errorf("%s: detected the canary's falsified response: %s", r.Oracle, r.Verdict)
		}
		return r
	}
}

// WithEveryCanary is WithCanary for every checker. It first applies each of check.Falsifications to the history of a
// standalone seed that has the feature, from the given seed on, and fails with another oracle if one goes unnoticed.
func WithEveryCanary(run Func) Func {
	return func(o workload.Options) *workload.Result {
		pending := check.Falsifications()
		for i := uint64(0); i < canarySeedsMax && len(pending) > 0; i++ {
			r := workload.Run(workload.Options{Seed: o.Seed + i, Watch: o.Watch})
			if r.Err != nil || r.Beyond {
				continue // the sweep reports failed seeds itself
			}
			var err error
			if pending, err = applyFalsifications(r.History, pending); err != nil {
				r.Oracle, r.Err = oracleCanary, fmt.Errorf("in standalone seed %d, %w", r.Seed, err)
				return r
			}
		}
		if len(pending) > 0 {
			return &workload.Result{Seed: o.Seed, Oracle: oracleCanary,
				Err: fmt.Errorf("none of %d seeds had a history in which to falsify that %s", canarySeedsMax, pending[0].Name)}
		}
		return WithCanary(run)(o)
	}
}

// WithFalsifications returns what runs a seed, and then has the checkers judge falsified copies of its history. The
// seed fails if they accept one. indexes selects from check.Falsifications.
func WithFalsifications(run Func, indexes []int) Func {
	var wanted []check.Falsification
	for i, f := range check.Falsifications() {
		if slices.Contains(indexes, i) {
			wanted = append(wanted, f)
		}
	}
	return func(o workload.Options) *workload.Result {
		r := run(o)
		if r.Err != nil || r.Beyond {
			return r
		}
		left, err := applyFalsifications(r.History, wanted)
		if err != nil {
			r.Oracle, r.Err = oracleCanary, err
			return r
		}
		for _, f := range wanted {
			if !slices.ContainsFunc(left, func(x check.Falsification) bool { return x.Name == f.Name }) {
				r.Work.Add(workFalsified+f.Name, 1)
			}
		}
		return r
	}
}

// applyFalsifications judges a falsified copy of h for each falsification that applies, and returns the others.
func applyFalsifications(h *check.History, list []check.Falsification) (left []check.Falsification, err error) {
	var file bytes.Buffer
	if err := check.Encode(&file, h); err != nil {
		return nil, err
	}
	var copied *check.History
	for _, f := range list {
		if copied == nil {
			if copied, err = check.Decode(bytes.NewReader(file.Bytes())); err != nil {
				return nil, err
			}
		}
		if !f.Apply(copied) {
			left = append(left, f)
			continue
		}
		found := func(v check.Violation) bool { return v.Kind == f.Finds }
		if !slices.ContainsFunc(check.Judge(copied, check.Counts{}).Violations, found) {
			return nil, fmt.Errorf("the checkers did not report %s when %s", f.Finds, f.Name)
		}
		copied = nil
	}
	return left, nil
}

// SendCanary sends the first seed of the range through the sweep's processes with a lie in its history. A sweep that is
// long enough to require every feature also tests every checker.
func (s Sweep) SendCanary(ctx context.Context) *Canary {
	timeout := s.Timeout
	if timeout <= 0 {
		timeout = childTimeout
	}
	flag, falsifications := "--canary", 1
	if s.Range.Len() >= someSeeds {
		flag, falsifications = "--every-canary", len(check.Falsifications())
		timeout *= 4 // it runs several seeds
	}
	r := s.Program.result(ctx, s.Range.First, sides[0], timeout, flag)
	failed := !r.OK() && strings.HasPrefix(r.Oracle, "history:")
	return &Canary{Seed: r.Seed, Failed: failed, Oracle: r.Oracle, Cause: r.Cause(), Falsifications: falsifications}
}
