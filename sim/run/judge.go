package run

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/sim/check"
)

// JudgeAgain judges a history with every checker by itself, then with all of them. It returns a table of what each
// found and how long it took, and the number of violations.
func JudgeAgain(h *check.History) (text string, violations int) {
	begin := time.Now()
	all := check.Judge(h, check.Counts{})
	total := time.Since(begin)
	records := 0
	for i := range h.Logs {
		records += len(h.Logs[i].Values)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%d operations, %d records in the final logs\n", len(h.Ops), records)
	fmt.Fprintf(&b, "%-12s %10s %8s %10s  %s\n", "checker", "judged", "found", "seconds", "decides")
	row := func(name, decides string, judge func() (found, judged int)) {
		begin := time.Now()
		found, judged := judge()
		fmt.Fprintf(&b, "%-12s %10d %8d %10.4f  %s\n", name, judged, found, time.Since(begin).Seconds(), decides)
	}
	row("Sweep", "every response against the final log", func() (int, int) { return check.Sweep(h).Total, len(h.Ops) })
	row("Resolve", "unknown outcomes: applied, or never", func() (int, int) { return 0, len(check.Resolve(h)) })
	row("Linear", "linearizability of each partition (porcupine)", func() (int, int) {
		v := check.Linear(h)
		return v.Total, v.Counts.Linearized
	})
	row("Jepsen", "the anomalies of Jepsen's Kafka workload", func() (int, int) {
		check.Jepsen(h)
		return jepsenFound(all), len(h.Ops)
	})
	row("Registers", "group offsets, generations, topics, producer ids", func() (int, int) {
		v := check.Registers(h)
		return v.Total, v.Counts.OffsetsChecked
	})
	if t := h.Transactions; t != nil {
		row("Transactions", "atomicity, isolation and the last stable offset", func() (int, int) {
			alone := &check.History{Transactions: t, OldMarks: h.OldMarks, StaleLeases: h.StaleLeases}
			return check.Judge(alone, check.Counts{}).Total, len(t.Txns)
		})
	}
	if h.Features != (check.Features{}) {
		row("Features", "compaction, share and consumer groups, queues, MQTT, tenants", func() (found, judged int) {
			v := check.JudgeFeatures(h)
			for _, name := range slices.Sorted(maps.Keys(v.Work)) {
				judged += v.Work[name]
			}
			return v.Total, judged
		})
	}
	fmt.Fprintf(&b, "total %.4f s: %s\n", total.Seconds(), all)
	return b.String(), all.Total
}

// jepsenFound counts the violations that have Jepsen's names, which are not written like ours.
func jepsenFound(v *check.Verdict) (n int) {
	for _, w := range v.Violations {
		if name := string(w.Kind); name == strings.ToLower(name) || strings.HasPrefix(name, "G") {
			n++
		}
	}
	return n
}
