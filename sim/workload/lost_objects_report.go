package workload

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// namedIn returns the objects that fsck finds missing or corrupt.
func namedIn(report *fsck.Report) (keys []string) {
	for _, f := range report.Findings {
		if f.Kind == fsck.Missing || f.Kind == fsck.BadObject {
			keys = append(keys, strings.Fields(f.Where)[1])
		}
	}
	return keys
}

// partitionsIn returns the partitions that fsck's findings name.
func partitionsIn(report *fsck.Report) (list []check.Partition) {
	for _, f := range report.Findings {
		for _, s := range spansOf(f) {
			list = append(list, check.Partition{Topic: s.Topic, Index: s.Partition})
		}
	}
	return list
}

// awaitReport waits, with no consumer at work, until each object is reported or no longer needed.
func (d *lossDrill) awaitReport(damaged *fsck.Report, nodes int) error {
	keys, within := namedIn(damaged), lossSettle+2*scrubRead*host.Time(damaged.Counts.Objects)
	return d.await(oracleHiddenLoss, within, func(polls int) error {
		if len(d.t.Running()) < nodes {
			return errors.New("a node does not start while objects are lost")
		}
		lost := recordedLosses(d.t)
		for _, x := range lost {
			keys = slices.DeleteFunc(keys, func(key string) bool { return key == x.Key })
			if !x.Deleted {
				d.touched[check.Partition{Topic: x.Topic, Index: x.Partition}] = true
			}
		}
		if len(keys) > 0 && polls%20 == 0 { // a new checkpoint may have replaced all that one held
			needed := append(namedIn(d.t.Look(fsck.Options{Quick: true})), d.corrupted)
			keys = slices.DeleteFunc(keys, func(key string) bool {
				return !slices.Contains(needed, key)
			})
		}
		if len(keys) > 0 {
			return fmt.Errorf("the loss of %v is not reported", keys)
		}
		if len(lost) > 0 && !slices.ContainsFunc(d.t.Running(), func(n Running) bool { return n.Node.Health().Outage() }) {
			return fmt.Errorf("every node is healthy despite %+v", lost[0])
		}
		return nil
	})
}

// acceptUncovered waits for the report of the damaged objects that are still needed after an acceptance, and accepts
// their loss too. A deleted manifest hides the objects below it from fsck. If a merge had already read that manifest,
// it writes a replacement, and consumers would stop at a corrupt block for which the drill has not waited.
func (d *lossDrill) acceptUncovered() error {
	report := d.t.Look(fsck.Options{})
	isDamaged := func(key string) bool { return d.originals[key] != nil }
	if !slices.ContainsFunc(namedIn(report), isDamaged) {
		return nil
	}
	if err := d.awaitReport(report, len(d.t.Running())); err != nil {
		return err
	}
	return d.awaitHealth(true)
}
