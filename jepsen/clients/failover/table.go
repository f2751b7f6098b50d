package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// tables returns a table for each run, followed by their summary.
func tables(results []*result) string {
	var text strings.Builder
	for _, r := range results {
		text.WriteString(r.table())
	}
	if len(results) > 1 {
		text.WriteString(summary(results))
	}
	return text.String()
}

func (r *result) title() string {
	p := r.Plan
	title := map[system]string{weir: "weir", kafka: "Apache Kafka"}[p.System] + ", " + string(p.Event)
	if p.Event == silent {
		title += " loss"
	}
	if p.System == weir {
		title += " of " + map[victim]string{
			spot: "a spot broker", fixedAtPeak: "a fixed node at peak", fixed: "a fixed node", leader: "the controller leader",
			gathering: "the node with all leaders",
		}[p.Victim]
	}
	if p.Load == full {
		title += ", full buffers"
	}
	title += map[routing]string{otherZone: ", routed from another zone", sameZone: ", routed from its zone"}[p.Routing]
	if r.Disturbed {
		title += " (**invalid: a second broker lost partitions**)"
	}
	return title
}

func (r *result) table() string {
	var text strings.Builder
	fmt.Fprintf(&text, "### %s\n\nThe new leaders were ready after %.1f s. ", r.title(), r.Ready.Seconds())
	text.WriteString("Gaps are in seconds, on the lost broker's partitions / on the others.\n\n")
	if r.Plan.Victim == gathering {
		text.WriteString("In this run, the other partitions and the second coordinator were on the lost broker too.\n\n")
	}
	text.WriteString(loadgen.Header("Client", "Acknowledgements", "Group, coordinator lost",
		"Group, coordinator survives", "Audit, lost broker's partitions", "Audit, others"))
	for _, row := range r.Rows {
		lost, others := row.Partitions[onLost], row.Partitions[onSurvivor]
		text.WriteString(loadgen.Row(
			row.Client.name()+row.remarks(r.Plan),
			pair(lost.Acks, others.Acks),
			pair(lost.Deliveries[onLost], others.Deliveries[onLost]),
			pair(lost.Deliveries[onSurvivor], others.Deliveries[onSurvivor]),
			lost.faults(), others.faults()))
	}
	return text.String() + "\n"
}

func (r row) remarks(p plan) (text string) {
	if p.Load == full && !r.Blocked {
		text += " (not blocked)"
	}
	if !r.Resumed {
		text += " (**not resumed**)"
	}
	return text
}

func pair(first, second gap) string { return first.String() + " / " + second.String() }

func (g gap) String() string {
	if g.Open {
		return fmt.Sprintf("over %d", int(g.Longest.Seconds()))
	}
	return fmt.Sprintf("%.1f", g.Longest.Seconds())
}

func (f findings) faults() string {
	var found []string
	note := func(count int, what string) {
		if count > 0 {
			found = append(found, loadgen.Number(float64(count))+" "+what)
		}
	}
	note(f.Writes.Lost, "lost")
	note(f.Writes.Failed, "failed")
	note(f.Writes.Pending, "pending")
	note(f.Writes.Duplicated, "duplicated")
	note(f.Writes.Reordered, "reordered")
	note(f.Reads[onLost].Skipped+f.Reads[onSurvivor].Skipped, "skipped")
	note(f.Reads[onLost].Reread+f.Reads[onSurvivor].Reread, "re-read")
	note(f.Reads[onLost].Phantom+f.Reads[onSurvivor].Phantom, "phantom")
	return cmp.Or(strings.Join(found, ", "), "clean")
}

func summary(results []*result) string {
	var names []string
	for _, r := range results {
		for _, row := range r.Rows {
			if !slices.Contains(names, row.Client.name()) {
				names = append(names, row.Client.name())
			}
		}
	}
	var text strings.Builder
	text.WriteString("### Summary\n\nEach cell has the longest gap in seconds, in acknowledgements / in deliveries.\n\n")
	text.WriteString(loadgen.Header(append([]string{"Run", "New leaders"}, names...)...))
	for _, r := range results {
		cells := make([]string, len(names))
		for _, row := range r.Rows {
			cells[slices.Index(names, row.Client.name())] = row.worst()
		}
		text.WriteString(loadgen.Row(append([]string{r.title(), gap{Longest: r.Ready}.String()}, cells...)...))
	}
	return text.String()
}

func (r row) worst() string {
	lost, others := r.Partitions[onLost], r.Partitions[onSurvivor]
	deliveries := longest(slices.Concat(lost.Deliveries[:], others.Deliveries[:])...)
	cell := pair(longest(lost.Acks, others.Acks), deliveries)
	if !r.Resumed && !deliveries.Open { // records flow, but a group has not committed or caught up
		cell += " (not resumed)"
	}
	return cell
}

func longest(gaps ...gap) (worst gap) {
	for _, g := range gaps {
		worst.Longest = max(worst.Longest, g.Longest)
		worst.Open = worst.Open || g.Open
	}
	return worst
}
