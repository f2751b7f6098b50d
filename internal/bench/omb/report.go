package omb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
)

// Report is the outcome of a workload on one or more clusters.
type Report struct {
	Workload string          `json:"workload"`
	Load     string          `json:"load"`
	Started  time.Time       `json:"started"`
	Warnings []string        `json:"warnings"`
	Clusters []ClusterReport `json:"clusters"`
}

// ClusterReport is the rounds of one cluster.
type ClusterReport struct {
	Name   string           `json:"name"`
	Median loadgen.Summary  `json:"median"` // errors, unsent and unconsumed records are totals
	Rounds []loadgen.Result `json:"rounds"`
}

// Compare runs the plan on each cluster in turn, rounds times, and calls starting before each run. After an error or
// an interruption, the report has the runs until then.
func Compare(ctx context.Context, plan Plan, clusters []Cluster, rounds int,
	starting func(round int, c Cluster),
) (report *Report, err error) {
	report = &Report{
		Workload: plan.Workload.Name, Load: plan.Workload.String(), Started: time.Now().UTC().Truncate(time.Second),
		Warnings: Warnings(plan.Workload, clusters),
	}
	results := make([][]loadgen.Result, len(clusters))
	for round := 0; round < rounds && err == nil; round++ {
		for _, i := range loadgen.Order(round, len(clusters)) {
			starting(round, clusters[i])
			res, runErr := Run(ctx, plan, clusters[i])
			if res.Seconds > 0 && (!res.Interrupted || round == 0) { // a partial round would distort the medians
				results[i] = append(results[i], res)
			}
			if res.Interrupted {
				runErr = errors.Join(loadgen.ErrInterrupted, runErr)
			}
			if runErr != nil {
				err = fmt.Errorf("%s, round %d: %w", clusters[i].Name, round+1, runErr)
				report.Warnings = append(report.Warnings, "incomplete: "+err.Error())
				break
			}
		}
	}
	for i, rounds := range results {
		if len(rounds) > 0 {
			report.Clusters = append(report.Clusters, ClusterReport{clusters[i].Name, loadgen.Combine(rounds), rounds})
		}
	}
	return report, err
}

// Warnings returns the warnings of a workload and of the clusters' drivers.
func Warnings(w Workload, clusters []Cluster) []string {
	warnings := []string{}
	for _, warning := range w.Warnings {
		warnings = append(warnings, "workload: "+warning)
	}
	if w.Rate.Unthrottled() {
		warnings = append(warnings, "workload: a rate of 0 sends as fast as possible and does not search for a "+
			"sustainable rate; latency counts from the actual send and includes the producer's buffer")
	}
	for _, c := range clusters {
		for _, warning := range c.Driver.Warnings {
			warnings = append(warnings, c.Name+": "+warning)
		}
	}
	return warnings
}

// String describes the load.
func (w Workload) String() string {
	rate := fmt.Sprintf("%.0f records/s", w.Rate.At(0))
	switch {
	case w.Rate.Unthrottled():
		rate = "unthrottled"
	case w.Rate.Daily:
		rate = fmt.Sprintf("a daily curve from %s at %s UTC", rate, time.Time{}.Add(w.Rate.Start).Format("15:04"))
	case len(w.Rate.Points) > 1:
		rate = "a curve from " + rate
	}
	if w.BacklogBytes > 0 {
		rate += fmt.Sprintf(", with a backlog of %d GiB", w.BacklogBytes>>30)
	}
	return fmt.Sprintf("%d x %d partitions, %d producers, %d consumers, %d-byte records, %s, for %s after %s of warm-up",
		w.Topics, w.Partitions, w.Topics*w.Producers, w.Topics*w.Subscriptions*w.Consumers, w.MessageSize, rate,
		w.Duration, w.Warmup)
}

// Failures describes each cluster that had errors or did not keep up.
func (r *Report) Failures() (failures []string) {
	for _, c := range r.Clusters {
		if i := slices.IndexFunc(c.Rounds, func(r loadgen.Result) bool { return r.Errors > 0 }); i >= 0 {
			failures = append(failures, fmt.Sprintf("%s: %d errors, the first: %s",
				c.Name, c.Median.Errors, c.Rounds[i].FirstError))
		}
		if c.Median.Unsent > 0 || c.Median.Unconsumed > 0 {
			failures = append(failures, fmt.Sprintf(
				"%s: the rate was not sustained: %d records unsent, %d unconsumed; latencies are lower bounds",
				c.Name, c.Median.Unsent, c.Median.Unconsumed))
		}
	}
	return failures
}

// Table returns the figures, with a column for each cluster and a header row.
func (r *Report) Table() [][]string {
	var rows [][]string
	add := func(name string, cell func(ClusterReport) string) {
		row := []string{name}
		for _, c := range r.Clusters {
			row = append(row, cell(c))
		}
		rows = append(rows, row)
	}
	add("", func(c ClusterReport) string { return c.Name })
	add("Rounds", func(c ClusterReport) string { return strconv.Itoa(len(c.Rounds)) })
	add("Published, records/s", func(c ClusterReport) string { return fmt.Sprintf("%.0f", c.Median.PublishRate) })
	add("Published, MiB/s", func(c ClusterReport) string { return fmt.Sprintf("%.2f", c.Median.PublishMiB) })
	add("Consumed, records/s", func(c ClusterReport) string { return fmt.Sprintf("%.0f", c.Median.ConsumeRate) })
	for kind, name := range []string{"Publish", "End-to-end"} {
		for i, percentile := range []string{"p50", "p99", "p99.9", "max"} {
			add(name+" latency "+percentile+", ms", func(c ClusterReport) string {
				l := []loadgen.Latency{c.Median.Publish, c.Median.EndToEnd}[kind]
				if l.Count == 0 {
					return "-"
				}
				return fmt.Sprintf("%.2f", []float64{l.P50, l.P99, l.P999, l.Max}[i])
			})
		}
	}
	add("Largest backlog, records", func(c ClusterReport) string { return strconv.FormatInt(c.Median.MaxBacklog, 10) })
	add("Errors in all rounds", func(c ClusterReport) string { return strconv.FormatInt(c.Median.Errors, 10) })
	return rows
}

// WriteText writes the table.
func (r *Report) WriteText(w io.Writer) error {
	table := tabwriter.NewWriter(w, 0, 0, 3, ' ', 0)
	for _, row := range r.Table() {
		if _, err := fmt.Fprintln(table, strings.Join(row, "\t")); err != nil {
			return err
		}
	}
	return table.Flush()
}
