package run

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/weirmq/weir/fault/mutant"
	"github.com/weirmq/weir/sim/check"
)

// Write prints the result for people. Its last line is the hash.
func (r *Result) Write(w io.Writer) error {
	var b strings.Builder
	name := cmp.Or(r.File, fmt.Sprint("seed ", r.Seed))
	switch {
	case r.Stopped:
		fmt.Fprintf(&b, "%s stopped after event %d, %.6f s, without a verdict\n", name, r.Events, r.Virtual.Seconds())
	case r.OK():
		fmt.Fprintf(&b, "%s passed\n", name)
	default:
		fmt.Fprintf(&b, "%s failed: %s\n", name, strings.TrimRight(r.Failure, "\n"))
		r.writeReplay(&b)
	}
	if r.Stopped || !r.OK() && r.Counts == (check.Counts{}) { // it ended before its history was checked
		fmt.Fprintf(&b, "operations: %d, not checked\n", r.Ops)
	} else {
		writeCounts(&b, r.Ops, r.Counts)
	}
	if r.Beyond {
		b.WriteString("corruption beyond the fault model, as reported by weir:\n")
		for _, line := range r.Said {
			fmt.Fprintf(&b, "  %s\n", line)
		}
	}
	fmt.Fprintf(&b, "crashes: %d\n", len(r.Crashes))
	for _, site := range r.Crashes {
		fmt.Fprintf(&b, "  at %s\n", site)
	}
	fmt.Fprintf(&b, "objects: %d uploaded, restarts: %d\n", r.Objects, r.Restarts)
	writeCluster(&b, r.Cluster)
	writeFaults(&b, r.Fired)
	writeTime(&b, r.load(), r.Virtual, r.Wall, r.Events, r.Ops)
	fmt.Fprintf(&b, "hash=%s\n", r.Hash)
	_, err := io.WriteString(w, b.String())
	return err
}

// writeReplay says how to run it again. The tests run drawn settings only, and no mutant.
func (r *Result) writeReplay(b *strings.Builder) {
	fmt.Fprintf(b, "replay: %s\n", r.Replay())
	if r.File != "" || r.load() != "" || mutant.Active() != "" {
		return
	}
	world := "./sim"
	if r.Cluster != nil {
		world = "./sim/cluster"
	}
	if r.isCore() {
		world = "./sim -core"
	}
	fmt.Fprintf(b, "    or: go test %s -run TestSeeds -seed %d\n", world, r.Seed)
}

func writeCounts(b *strings.Builder, ops int, c check.Counts) {
	fmt.Fprintf(b, "operations: %d: %d produces acknowledged (%d records), %d unknown (%d of them applied), %d failed\n",
		ops, c.Acked, c.AckedRecords, c.Unknown, c.UnknownApplied, c.Failed)
	fmt.Fprintf(b,
		"read: %d records in %d fetches, %d end offsets listed, %d records at the end, %d operations linearized\n",
		c.ReadRecords, c.Fetches, c.ListEnds, c.FinalRecords, c.Linearized+c.OffsetsChecked)
	if c.CommittedReads > 0 {
		fmt.Fprintf(b, "transactions: %d committed, %d aborted, %d unknown to their producer, %d read_committed reads\n",
			c.TxnsCommitted, c.TxnsAborted, c.TxnsUnknown, c.CommittedReads)
	}
}

func writeFaults(b *strings.Builder, fired []Fired) {
	total, kinds := uint64(0), []string(nil)
	for _, f := range fired {
		if f.Count > 0 && !f.isCrash() {
			total += f.Count
			kinds = append(kinds, fmt.Sprintf("%s %d", f.Fault, f.Count))
		}
	}
	fmt.Fprintf(b, "other faults: %d fired", total)
	if total > 0 {
		b.WriteString(": " + strings.Join(kinds, ", "))
	}
	b.WriteByte('\n')
}

func writeTime(b *strings.Builder, load string, virtual, wall time.Duration, events uint64, ops int) {
	if load != "" {
		load = " of load " + load
	}
	fmt.Fprintf(b, "time: %.1f s%s simulated in %.2f s: %.1fx real, %d events, %.0f events/s, %.0f operations/s\n",
		virtual.Seconds(), load, wall.Seconds(), ratio(virtual.Seconds(), wall), events, ratio(float64(events), wall),
		ratio(float64(ops), wall))
}

// ratio is what came in a second of wall time.
func ratio(what float64, wall time.Duration) float64 {
	if wall <= 0 {
		return 0
	}
	return what / wall.Seconds()
}
